"""The pages for contacts who have signed in. Each module with `ROUTES = APIRouter()` is found here."""

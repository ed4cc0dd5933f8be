"""The pages for signed-in contacts. The portal loads every module here that has `ROUTES = APIRouter()`."""

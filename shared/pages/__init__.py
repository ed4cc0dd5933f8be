"""What the pages of the console and the portal are made with: context, forms, rendering and responses."""

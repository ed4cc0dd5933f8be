"""The routes for credits."""

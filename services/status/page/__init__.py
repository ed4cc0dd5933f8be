"""The public status page: what it shows, its files, its web server and its subscribers."""

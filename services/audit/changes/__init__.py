"""What has changed on the topics lately, for the live updates of the console's pages."""

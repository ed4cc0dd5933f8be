"""An installation without the demonstration: `garant up --empty`."""

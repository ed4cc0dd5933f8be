"""What staff state about past downtime: corrections of measurements, and exclusions by cause."""

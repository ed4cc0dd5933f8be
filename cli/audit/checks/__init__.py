"""The checks of `garant verify`, from the probe results to what invoices have deducted."""

# The seller of tests that are not about tax. Its invoices have neither VAT nor Swiss rounding.
name: Example Software Ltd
postal_code: LS1 4AP
town: Leeds
country: GB
charges_no_tax: true
payment_instructions: Pay by bank transfer.

"""The connector to a CSV file, for staff who write invoices by hand or with a program that imports files.

Staff fill in the column `document` with the number of the invoice on which they have deducted a credit, and
optionally `document_date` with its date. Once they save the file, the credit is settled. Excel and
LibreOffice open the file as it is, and anything that staff add to it is kept.
"""

"""A CSV file for people who write invoices by hand, or with a program that imports files.

They fill in the column `document` with the number of the invoice on which they have deducted a credit, and
optionally `document_date` with its date. Once they save the file, the credit is settled. Excel and
LibreOffice open the file as it is. What people add to it stays.
"""

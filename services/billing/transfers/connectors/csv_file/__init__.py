"""A CSV file for people who write invoices by hand, or with a program that imports files.

They fill in the column `document` with the number of the invoice on which they have deducted a credit, and
save the file; the credit is then settled. Excel and LibreOffice open it as it is. What people add to it
stays.
"""

# Your public status page, from the next `garant up` on. This file is yours to edit: Garant never writes it again.
# Set your company, product, language, logo and colour in the console, under Settings. They replace these three:
vendor: Garant
product: Garant
language: en
# contact: mailto:support@example.com
groups:
  # Targets appear in the group that you choose when you add them.
  - id: services
    name: {de: Dienste, fr: Services, it: Servizi, en: Services}

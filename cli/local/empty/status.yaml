# Your public status page, from the next `garant up` on. This file is yours to edit: Garant never writes it again.
vendor: Garant        # your company
product: Garant       # what your customers subscribe to
language: en          # of the addresses without one: de, fr, it or en
# url: https://status.example.ch
# contact: mailto:support@example.ch
groups:
  # Targets appear in the group that you choose when you add them.
  - id: services
    name: {de: Dienste, fr: Services, it: Servizi, en: Services}

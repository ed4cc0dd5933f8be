# What the status page shows under `garant up`: the demonstration application.
# Copy this file, name what your customers use, and set GARANT_STATUS_CONFIG to the copy.
vendor: Garant
product:
  fr: Application de démonstration
  de: Demo-Anwendung
  it: Applicazione dimostrativa
  en: Demonstration application
language: fr          # of the addresses without one
# url: https://status.example.ch
# contact: mailto:support@example.ch
# sla_page: true        # the SLA page shows the built-in terms too
# public_plans: [team]  # the plans that the SLA page shows beside the base
groups:
  - id: demo
    components:
      - id: app
        name:
          fr: Application
          de: Anwendung
          it: Applicazione
          en: Application
        description:
          fr: La réponse de l’application, vérifiée toutes les deux secondes.
          de: Ob die Anwendung antwortet, alle zwei Sekunden geprüft.
          it: La risposta dell’applicazione, verificata ogni due secondi.
          en: Whether the application answers, checked every two seconds.
        targets: [demo-app]   # ids of the probe configuration: never shown

# What staff have written on the status page of the demonstration: an incident during the outage of the target
# `down`, whose updates came `after` so many minutes, and a maintenance `in_days`. The exclusion's times are
# minutes of the outage, too.
incident:
  down: cloud-geneva
  title:
    de: Cloud Genève antwortet nicht
    fr: Cloud Genève ne répond plus
    it: Cloud Genève non risponde
    en: Cloud Genève is unreachable
  updates:
    - after: 8
      status: investigating
      text:
        de: Zurzeit kann sich niemand anmelden. Wir suchen die Ursache.
        fr: Personne ne peut se connecter pour le moment. Nous cherchons la cause.
        it: Al momento nessuno può accedere. Stiamo cercando la causa.
        en: Nobody can log in right now. We are investigating.
    - after: 55
      status: identified
      text:
        de: Eine Festplatte ist defekt. Wir ersetzen sie und stellen die Datenbank wieder her.
        fr: Un disque est défectueux. Nous le remplaçons et rétablissons la base de données.
        it: Un disco si è rotto. Lo stiamo sostituendo, poi ripristineremo la banca dati.
        en: A disk has failed. We are replacing it and restoring the database.
    - after: 304
      status: resolved
      text:
        de: Alles funktioniert wieder, und es sind keine Daten verloren gegangen.
        fr: Tout fonctionne de nouveau, et aucune donnée n’est perdue.
        it: Tutto funziona di nuovo e nessun dato è andato perso.
        en: Everything is working again, and no data was lost.
  post_mortem:
    de: |
      # Was geschah
      Eine Festplatte der Datenbank fiel aus, und **die Ersatzplatte sprang nicht ein**.
      # Was wir ändern
      - Die Datenbank läuft jetzt auf zwei Servern.
      - Wir üben die Umschaltung jeden Monat.
    fr: |
      # Ce qui s’est passé
      Un disque de la base de données a lâché, et **le disque de secours n’a pas pris le relais**.
      # Ce que nous changeons
      - La base de données tourne désormais sur deux serveurs.
      - Nous testons la bascule chaque mois.
    it: |
      # Che cosa è successo
      Un disco della banca dati si è rotto e **il disco di riserva non è subentrato**.
      # Che cosa cambiamo
      - La banca dati ora funziona su due server.
      - Proviamo il passaggio ogni mese.
    en: |
      # What happened
      A database disk failed, and **the spare disk did not take over**.
      # What we are changing
      - The database now runs on two servers.
      - We rehearse the failover every month.
  exclusion:
    starts_at: 280
    ends_at: 300
    subscriptions: [fiduciaire-rochat]
    cause: Redémarrage différé à la demande du client
  goodwill:
    subscriptions: [clinique-du-lac]
    amount: "50.00"
    reason: Panne de Cloud Genève pendant les consultations
maintenance:
  component: cloud-zurich
  in_days: 6
  hour: 22
  minutes: 60
  title:
    de: Neue Datenbankversion
    fr: Nouvelle version de la base de données
    it: Nuova versione della banca dati
    en: Database upgrade
  text:
    de: Während der Arbeiten kann man sich für rund zehn Minuten nicht anmelden.
    fr: Pendant les travaux, la connexion sera impossible pendant une dizaine de minutes.
    it: Durante i lavori non sarà possibile accedere per circa dieci minuti.
    en: Logging in will be unavailable for about ten minutes.

# The made-up tickets of the demonstration, in the order in which they were received: `days` ago at a local
# `time`, or so many `open_minutes` of support hours ago. What follows comes `after` so many minutes: answers
# `by` one of the console's people, or else further emails of the customer. `work` is in minutes.
- from: sylvie.rochat
  days: 83
  time: "09:14"
  subject: Export de la TVA vers Excel
  kind: bug
  text: |
    Bonjour,

    Depuis la mise à jour de la semaine dernière, l’export de la TVA met les montants en texte. Excel ne peut plus les additionner. Est-ce possible de corriger cela avant notre décompte trimestriel ?

    Meilleures salutations
    Sylvie Rochat
  thread:
    - after: 47
      by: anna
      text: |
        Bonjour Madame Rochat,

        Vous avez raison, c’est une erreur de notre part. La correction est en test et sera installée demain matin. Je joindrai l’export corrigé du trimestre si vous en avez besoin avant.
    - after: 1530
      text: |
        Merci, l’export fonctionne de nouveau. Tout est en ordre pour nous.

        Sylvie Rochat
  work: 55
  state: closed
- from: martin.zingg
  days: 79
  time: "13:40"
  subject: Neue Mitarbeiterin erfassen
  severity: limited
  kind: account
  text: |
    Guten Tag

    Bei uns beginnt am Montag Frau Lisa Tanner im Büro. Könnt ihr für sie ein Login mit denselben Rechten wie meines einrichten?

    Freundliche Grüsse
    Martin Zingg
  thread:
    - after: 62
      by: anna
      text: |
        Guten Tag Herr Zingg

        Das Login ist eingerichtet, Frau Tanner bekommt die Einladung am Montag um 7 Uhr. Neue Personen können Sie künftig auch selbst einladen: unter Einstellungen, Personen.
  work: 15
  state: closed
- from: marc.delacretaz
  down: cloud-geneva
  after: 12
  subject: Plus personne n’arrive à se connecter
  severity: down
  kind: global
  text: |
    Bonjour,

    Depuis quelques minutes, plus personne à la clinique n’arrive à se connecter. La page reste blanche. Nous ne voyons plus l’agenda des consultations, c’est urgent.

    Marc Delacrétaz
  thread:
    - after: 9
      by: olga
      text: |
        Bonjour Monsieur Delacrétaz,

        Le serveur de Genève ne répond plus, nous y travaillons. Votre agenda de la journée est dans le PDF que le système envoie chaque matin à 6 heures. L’état est à jour sur notre page de statut.
    - after: 305
      by: olga
      text: |
        Le service est rétabli. Un disque défectueux avait bloqué la base de données ; il est remplacé, et aucune donnée n’est perdue. L’avoir sera déduit de votre prochaine facture, sans démarche de votre part.
    - after: 330
      text: |
        Merci pour votre réactivité, tout fonctionne.
  state: closed
- from: pascal.berset
  down: cloud-geneva
  after: 31
  subject: Le logiciel ne répond plus
  severity: serious
  kind: global
  text: |
    Bonjour, le logiciel ne répond plus depuis ce matin. Je ne peux plus imprimer mes bulletins de travail. Est-ce général ?

    Pascal Berset
  thread:
    - after: 14
      by: anna
      text: |
        Bonjour Monsieur Berset,

        Oui, le serveur de Genève est en panne. Nos collègues y travaillent, je vous écris dès que c’est réparé.
  state: closed
- from: fabio.pedrazzini
  down: cloud-geneva
  after: 36
  subject: Il programma non si apre
  severity: down
  kind: global
  text: |
    Buongiorno, da stamattina il programma non si apre su nessun computer dell’officina. Dipende da noi?

    Fabio Pedrazzini
  thread:
    - after: 9
      by: anna
      text: |
        Buongiorno,

        no, il nostro server di Ginevra non risponde. Ci stiamo lavorando, e Le scriviamo appena tutto funziona di nuovo.
  state: closed
- from: chiara.bernasconi
  days: 58
  time: "10:25"
  subject: Fattura con il logo vecchio
  severity: limited
  kind: account
  text: |
    Buongiorno,

    abbiamo cambiato il logo dello studio, ma le fatture escono ancora con quello vecchio. Lo allego in PDF appena mi dite in quale formato vi serve.

    Cordiali saluti
    Chiara Bernasconi
  thread:
    - after: 95
      by: anna
      text: |
        Buongiorno signora Bernasconi,

        può caricarlo direttamente in Impostazioni, Documenti: va bene un PNG o un SVG. Se preferisce, ce lo mandi e lo carichiamo noi.
    - after: 140
      text: |
        Trovato, grazie mille! È bastato un minuto.
  work: 10
  state: closed
- from: emily.ward
  days: 52
  time: "08:35"
  subject: Importing 40,000 time entries from our old system
  kind: account
  text: |
    Hi there,

    We would like to move three years of time entries into your system. I have them as CSV, about 40,000 rows. Could you help us map the columns?

    Best regards,
    Emily Ward
  thread:
    - after: 72
      by: anna
      text: |
        Hi Emily,

        Gladly. Please send the first 100 rows, then I will prepare the mapping and import everything into a copy for you to check before it goes live.
    - after: 180
      text: |
        Great, the sample is in our shared folder. Project codes changed in January; there is a second sheet with the old and the new ones.

        Emily
    - after: 1560
      by: anna
      text: |
        Hi Emily,

        The import is in your test environment: 39,874 entries, and 126 without a project that I have listed for you. If it looks right, I will run it on the live system tonight.
  work: 190
  state: closed
- from: lukas.frei
  days: 44
  time: "08:20"
  subject: Timesheets cannot be approved
  severity: serious
  kind: bug
  text: |
    Hello,

    Since this morning the Approve button does nothing for any of our team leads. We invoice our clients tomorrow and need the approved hours for that.

    Lukas Frei
  thread:
    - after: 325 # four hours were promised
      by: anna
      text: |
        Hello Lukas,

        I am sorry that you had to wait so long for an answer. Last night’s update broke approvals for teams with a deputy. The fix is installed, and you can approve again.
  work: 35
  state: closed
- from: reto.walser
  down: walser-dispo
  after: 24
  subject: Dispo-Server nicht erreichbar
  severity: down
  kind: bug
  text: |
    Guten Morgen

    Unser Dispo-Server ist seit heute früh nicht mehr erreichbar. Die Fahrer stehen auf dem Hof und wir haben keine Tourenliste. Bitte dringend melden: 071 555 01 20.

    Reto Walser
  thread:
    - after: 18
      by: olga
      text: |
        Guten Morgen Herr Walser

        Wir haben telefoniert: Das Netzteil des Servers ist defekt. Die Touren von heute sind auf unserem Ersatzsystem, den Zugang hat Frau Egger soeben per SMS bekommen. Das Ersatzteil kommt morgen Vormittag.
    - after: 210
      text: |
        Die Fahrer sind unterwegs, danke. Das Ersatzsystem reicht uns bis morgen.

        Sabine Egger hat noch gefragt, ob die Zeiten von heute später übernommen werden.
    - after: 236
      by: olga
      text: |
        Ja, wir übernehmen sie, sobald der Server wieder läuft.
    - after: 1875
      by: olga
      text: |
        Der Server läuft wieder, und die Zeiten von gestern sind übernommen. Die Gutschrift gemäss unserem Leistungsversprechen berechnen wir automatisch; Sie müssen nichts tun.
  work: 240
  state: closed
- from: jean-luc.favre
  days: 26
  time: "14:05"
  subject: Étiquettes pour le millésime
  kind: account
  text: |
    Bonjour,

    Je voudrais imprimer des étiquettes avec le millésime et le numéro de cuve. Le modèle actuel ne prévoit que le nom du vin. Pouvez-vous m’en préparer un ?

    Jean-Luc Favre
    Domaine Favre
  thread:
    - after: 110
      by: anna
      text: |
        Bonjour Monsieur Favre,

        Le modèle « Étiquette cave » est prêt, avec le millésime et la cuve. Vous le trouvez sous Documents, Modèles.
  work: 45
  state: closed
- from: ueli.aeschbacher
  days: 22
  time: "08:10"
  subject: Doppelte Bestellung
  severity: limited
  kind: unclassified
  text: |
    Hoi zäme

    Ich glaube, bei uns ist eine Bestellung doppelt im System. Könnt ihr schauen?

    Gruss, Ueli
  thread:
    - after: 6
      text: |
        Hat sich erledigt, der Kunde hat wirklich zweimal bestellt. Sorry!

        Ueli
  state: withdrawn
- from: lukas.frei
  days: 15
  time: "11:20"
  subject: API returns no projects archived before 2025
  kind: account
  text: |
    Hello,

    GET /projects only gives us projects archived since 2025. We need the older ones for our year-end report. Is there a parameter that I have missed?

    Lukas Frei
  thread:
    - after: 85
      by: anna
      text: |
        Hello Lukas,

        Add archived=all, then you get every year. I have also prepared the report query for you; it is saved under Reports as "Year-end, all projects".
    - after: 130
      text: |
        Perfect, that saves me a day. Thank you!
  work: 125
  state: closed
- from: nina.gerber
  days: 9
  time: "16:15"
  subject: Termine werden doppelt im Kalender angezeigt
  kind: bug
  text: |
    Guten Tag

    Seit gestern stehen alle Termine doppelt in meinem Kalender auf dem Handy, am Computer nur einmal.

    Freundliche Grüsse
    Nina Gerber
  thread:
    - after: 33
      by: anna
      text: |
        Guten Tag Frau Gerber

        Danke für den Hinweis. Vermutlich ist der Kalender auf dem Handy zweimal abonniert. Sehen Sie dort unter Einstellungen, Kalender zwei Einträge mit dem Namen Ihrer Praxis?
    - after: 1020
      text: |
        Ja, es waren zwei. Jetzt stimmt es. Besten Dank!
  work: 20
  state: closed
- from: emily.ward
  days: 6
  time: "09:50"
  subject: Can reports be sent to us every Monday?
  severity: limited
  kind: account
  text: |
    Hi,

    Our partners would like the utilisation report in their inbox every Monday morning. Can this be automated?

    Emily
  thread:
    - after: 140
      by: anna
      text: |
        Hi Emily,

        Yes. Open the report and choose Schedule. I have set up the first one for Monday at 7:00, to you only. Who else should get it?
  work: 20
- from: fabio.pedrazzini
  days: 3
  time: "10:05"
  subject: Promemoria per il cambio gomme
  severity: limited
  kind: account
  text: |
    Buongiorno,

    vorrei mandare un SMS ai clienti una settimana prima del cambio gomme. Si può fare con il nostro abbonamento?

    Fabio Pedrazzini
  thread:
    - after: 80
      by: anna
      text: |
        Buongiorno signor Pedrazzini,

        sì, gli SMS sono inclusi fino a 200 al mese. Mi dica quale testo desidera e lo preparo come modello.
  work: 15
- from: claudia.huber
  days: 2
  time: "13:30"
  subject: Stundenrapporte mit Unterschrift
  kind: account
  text: |
    Guten Tag

    Unsere Monteure möchten die Stundenrapporte direkt auf dem Tablet vom Kunden unterschreiben lassen. Was braucht es dafür?

    Freundliche Grüsse
    Claudia Huber
  thread:
    - after: 55
      by: anna
      text: |
        Guten Tag Frau Huber

        Das geht mit der App ab Version 5. Welche Tablets haben Sie im Einsatz, und wie viele? Dann schicke ich Ihnen die Anleitung, die dazu passt.
    - after: 95
      text: |
        Es sind acht Samsung Galaxy Tab A9, alle vom letzten Frühling.

        Könnten wir das an einem Gerät ausprobieren, bevor wir es allen zeigen?
  work: 25
- from: aline.pittet
  open_minutes: 290
  subject: Les rappels de rendez-vous ne partent plus
  severity: serious
  kind: unclassified
  text: |
    Bonjour,

    Les patients ne reçoivent plus les rappels de rendez-vous par SMS depuis hier soir. Nous avons déjà eu trois absences ce matin. Pouvez-vous regarder rapidement ?

    Aline Pittet
    Réception, Clinique du Lac
- from: sabine.egger
  open_minutes: 425
  subject: Tourenplan druckt nur die erste Seite
  severity: serious
  kind: unclassified
  text: |
    Guten Tag

    Wenn ich den Tourenplan drucke, kommt nur noch die erste Seite heraus. Am Bildschirm sind alle vier Seiten da. Gestern ging es noch.

    Freundliche Grüsse
    Sabine Egger, Disposition
- from: lukas.frei
  open_minutes: 150
  subject: Invoice totals differ by 5 cents
  kind: unclassified
  text: |
    Hello,

    On invoice 4471 the total is CHF 1,284.35, but the lines add up to 1,284.30. Our accountant will ask. Where does the difference come from?

    Lukas Frei
- from: chiara.bernasconi
  open_minutes: 70
  subject: Accesso per la nuova apprendista
  severity: limited
  kind: account
  text: |
    Buongiorno,

    da lunedì lavora con noi un’apprendista, Giulia Crivelli. Le serve un accesso in sola lettura ai progetti. Grazie!

    Chiara Bernasconi
- from: martin.zingg
  open_minutes: 25
  subject: Offerte als PDF ohne Preise
  severity: limited
  kind: unclassified
  text: |
    Guten Tag

    Kann ich eine Offerte auch ohne Preise als PDF ausgeben? Der Bauleiter möchte nur die Mengen sehen.

    Freundliche Grüsse
    Martin Zingg
- from: Lena Brunner <lena.brunner@kmu-magazin.example>
  open_minutes: 100
  subject: Interview für unser Magazin
  verified: false
  text: |
    Guten Tag

    Für unsere Februar-Ausgabe suche ich jemanden, der über Software in kleinen Betrieben spricht. Hätten Sie nächste Woche eine halbe Stunde Zeit?

    Freundliche Grüsse
    Lena Brunner, KMU-Magazin
- from: Reto Walser <r.walser@privatmail.example>
  open_minutes: 45
  subject: Dispo von zu Hause aus
  verified: false
  text: |
    Guten Tag

    Ich schreibe von meiner privaten Adresse: Von zu Hause aus komme ich nicht auf die Dispo. Muss ich dafür etwas installieren?

    Reto Walser, Spedition Walser

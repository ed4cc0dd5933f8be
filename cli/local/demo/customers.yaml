# The made-up customers of the demonstration. Subscriptions began `months` ago; `price` is in CHF a `term`.
- account: spedition-walser
  address: {name: Spedition Walser AG, street: Industriestrasse, building_number: "14", postal_code: "9200", town: Gossau SG}
  language: de
  subscription: {target: walser-dispo, deployment: on-premises, price: "28800.00", term: year, months: 16}
  people:
    reto.walser: Reto Walser
    sabine.egger: Sabine Egger
- account: huber-metallbau
  address: {name: Huber Metallbau GmbH, street: Werkstrasse, building_number: "3", postal_code: "8400", town: Winterthur}
  language: de
  subscription: {target: cloud-zurich, price: "9600.00", term: year, months: 25}
  people:
    claudia.huber: Claudia Huber
- account: praxis-sonnenhof
  address: {name: Praxis Sonnenhof AG, street: Sonnenhofweg, building_number: "8", postal_code: "3012", town: Bern}
  language: de
  subscription: {target: cloud-zurich, price: "240.00", term: month, months: 9}
  people:
    nina.gerber: Nina Gerber
- account: baeckerei-aeschbacher
  address: {name: Bäckerei Aeschbacher, street: Dorfplatz, building_number: "2", postal_code: "3550", town: Langnau i. E.}
  language: de
  subscription: {target: cloud-zurich, price: "90.00", term: month, months: 19}
  people:
    ueli.aeschbacher: Ueli Aeschbacher
- account: gartenbau-zingg
  address: {name: Zingg Gartenbau AG, street: Rosenweg, building_number: "21", postal_code: "8620", town: Wetzikon}
  language: de
  subscription: {target: cloud-zurich, price: "2400.00", term: year, months: 13}
  people:
    martin.zingg: Martin Zingg
- account: alpine-analytics
  address: {name: Alpine Analytics AG, street: Hardstrasse, building_number: "201", postal_code: "8005", town: Zürich}
  language: en
  subscription: {target: alpine-cloud, price: "6000.00", term: year, months: 5}
  people:
    emily.ward: Emily Ward
    lukas.frei: Lukas Frei
- account: fiduciaire-rochat
  address: {name: Fiduciaire Rochat SA, street: Rue du Rhône, building_number: "48", postal_code: "1204", town: Genève}
  language: fr
  subscription: {target: cloud-geneva, price: "420.00", term: month, months: 30}
  people:
    sylvie.rochat: Sylvie Rochat
- account: clinique-du-lac
  address: {name: Clinique du Lac SA, street: Avenue de la Gare, building_number: "5", postal_code: "1003", town: Lausanne}
  language: fr
  subscription: {target: cloud-geneva, price: "1150.00", term: month, months: 11}
  people:
    marc.delacretaz: Marc Delacrétaz
    aline.pittet: Aline Pittet
- account: domaine-favre
  address: {name: Domaine Favre & Fils, street: Chemin des Vignes, building_number: "11", postal_code: "1071", town: Chexbres}
  language: fr
  subscription: {target: cloud-geneva, price: "1800.00", term: year, months: 8}
  people:
    jean-luc.favre: Jean-Luc Favre
- account: menuiserie-berset
  address: {name: Menuiserie Berset Sàrl, street: Route de Payerne, building_number: "30", postal_code: "1700", town: Fribourg}
  language: fr
  subscription: {target: cloud-geneva, price: "160.00", term: month, months: 7}
  people:
    pascal.berset: Pascal Berset
- account: studio-bernasconi
  address: {name: Studio Bernasconi SA, street: Via Nassa, building_number: "17", postal_code: "6900", town: Lugano}
  language: it
  subscription: {target: cloud-zurich, price: "3000.00", term: year, months: 14}
  people:
    chiara.bernasconi: Chiara Bernasconi
- account: officina-pedrazzini
  address: {name: Officina Pedrazzini Sagl, street: Via San Gottardo, building_number: "64", postal_code: "6500", town: Bellinzona}
  language: it
  subscription: {target: cloud-geneva, price: "130.00", term: month, months: 4}
  people:
    fabio.pedrazzini: Fabio Pedrazzini

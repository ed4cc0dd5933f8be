version: first
effective_on: 2020-01-01
major: false
terms:
  zone: Europe/Zurich
  uptime:
    target_percent: 99.9
    close_after_hours: 6
    bridge_hours: 6
    maintenance: {excluded: true, notice_hours: 48}
    credit:
      rule: tiers
      tiers: [{below_percent: 99.9, percent_of_fee: 10}]
  outage: null
  # An emailed ticket is due a minute later at any time of the week. If a restore lost its answer, it would earn a credit.
  support:
    week:
      {mon: 00:00-24:00, tue: 00:00-24:00, wed: 00:00-24:00, thu: 00:00-24:00, fri: 00:00-24:00, sat: 00:00-24:00,
       sun: 00:00-24:00}
    holidays: []
    business_day_minutes: 1440
    at_risk_percent: 75
    news_grace_minutes: 0
    first_response:
      cloud: {down: 1m, serious: 1m, moderate: 1m, limited: 2bd}
      on-premises: {down: 1m, serious: 1m, moderate: 1m, limited: 2bd}
    late_credit: {percent_of_fee: 5}
  quota: {chf_per_hour: 1000, warn_percent: [75]}
  credits: {fee: price, claim: {within_days: 180}}
  plans:
    basic: {quota: null}

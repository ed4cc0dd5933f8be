version: v3
effective_on: 2027-01-01
major: false
terms:
  zone: UTC
  uptime:
    target_percent: 99.9
    close_after_hours: 6
    bridge_hours: 6
    maintenance:
      excluded: true
      notice_hours: 48
      limit: 2 hours a week
      windows: {sun: 02:00-04:00}
    credit: {rule: per-day, longer_than_minutes: 5, percent_of_fee: 3, even_if_met: true}
    whole_period: true
    termination:
      - {missed: 2, of: 3, below_percent: 99.5}
  outage: {longer_than_hours: 24, longer_than_minutes: 30, credit: started-day}
  support:
    week: {mon: 09:00-18:00}
    zone: Europe/Berlin
    business_day_minutes: 540
    holidays: [2027-12-27]
    at_risk_percent: 75
    news_grace_minutes: 5
    first_response:
      cloud: {down: 1h, serious: 4h, moderate: next business day, limited: null}
      on-premises: {down: 2h, serious: 1bd, moderate: nbd, limited: no deadline}
    resolution:
      cloud: {down: 8h, serious: nbd, moderate: 5bd, limited: null}
      on-premises: {down: 2bd, serious: 3bd, moderate: null, limited: null}
    late_credit: {percent_of_fee: 2, after: {missed: 3, days: 30}}
  quota:
    per_hour:
      CHF: 1000
      EUR: 999.1250
    warn_percent: [100]
  credits:
    fee: price
    minimum: 1.50
    caps:
      - {per: outage, hours_of_fee: 72}
      - {per: 12-months, percent_of_fee: 100}
  plans:
    gold:
      uptime:
        target_percent: 99.95
        close_after_hours: base
        bridge_hours: base
        maintenance: {excluded: base, notice_hours: 72, windows: {sat: 01:00-03:00}}
        credit: {rule: tiers, tiers: [{below_percent: 99.95, percent_of_fee: 25}]}
        measure: requests
        termination: base
      outage: null
      support:
        week: base
        zone: base
        business_day_minutes: base
        holidays: base
        at_risk_percent: 50
        news_grace_minutes: base
        first_response: base
        always_open: base
        late_credit: {hours_of_fee: 1, every_minutes: 60}
        resolution: base
      quota: base

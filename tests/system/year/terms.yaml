version: first
effective_on: 2026-01-01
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
      tiers:
        - {below_percent: 99.9, percent_of_fee: 10}
        - {below_percent: 99, percent_of_fee: 25}
    period: year  # the public page shows the base terms
  outage: null
  support: null
  quota: null
  credits: {fee: price}
  plans:
    monthly:
      uptime:
        {target_percent: base, close_after_hours: base, bridge_hours: base, maintenance: base, credit: base,
         termination: [{missed: 2, of: 3}]}
      support: &support
        week: {mon: 08:00-17:00, tue: 08:00-17:00, wed: 08:00-17:00, thu: 08:00-17:00, fri: 08:00-17:00}
        holidays: []
        business_day_minutes: 540
        at_risk_percent: 75
        news_grace_minutes: 5
        first_response:
          cloud: {down: 1h, serious: 4h, moderate: 1bd, limited: 2bd}
          on-premises: {down: 1h, serious: 4h, moderate: 1bd, limited: 2bd}
        late_credit: {percent_of_fee: 5}
      credits: {fee: price, at_end: forfeited}
    quarterly:
      uptime:
        {target_percent: base, close_after_hours: base, bridge_hours: base, maintenance: base, credit: base,
         period: quarter}
      support: *support
      credits: {fee: price, claim: {within_days: 30}}
    metered:
      uptime:
        {target_percent: base, close_after_hours: base, bridge_hours: base, maintenance: base, credit: base,
         targets: worst}
      credits: {fee: price, claim: {within_days: 10, from: outage}}

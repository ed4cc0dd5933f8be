"""What an account at Stripe does with customers and subscriptions, and the events that it records.

It follows Stripe's classic billing mode, without prorations and schedules. Each billing period begins with an
invoice, which is finalized and paid at once. Verbs take and return ids, times are Unix seconds, and `fields`
are Stripe's own.
"""

from calendar import monthrange
from contextlib import contextmanager
from datetime import UTC, datetime
from hashlib import sha256
from itertools import count

import stripe

from tests.system.connectors.stripe_books import StripeBooks
from tests.system.connectors.stripe_expand import present
from tests.system.connectors.stripe_fees import compute_fee_lines

ENDED = ("canceled", "incomplete_expired")


def add_intervals(at, number, interval="month"):
    """A month after 31 January is the last day of February."""
    if days := {"day": 1, "week": 7}.get(interval):
        return at + number * days * 86_400
    start = datetime.fromtimestamp(at, UTC)
    year, month = divmod(start.year * 12 + start.month - 1 + number * {"month": 1, "year": 12}[interval], 12)
    return int(start.replace(year, month + 1, min(start.day, monthrange(year, month + 1)[1])).timestamp())


def _nulls(names):
    return dict.fromkeys(names.split())


def _with_decimals(priced, names=("unit_amount",)):
    """A price, currency option or tier with each amount in both forms. A string is a fractional amount."""
    priced = dict(priced)
    for name in names:
        amount = priced.get(name)
        priced.setdefault(f"{name}_decimal", None if amount is None else str(amount))
        priced[name] = amount if isinstance(amount, int) else None
    if "tiers" in priced:
        priced["tiers"] = [_with_decimals(one, ("unit_amount", "flat_amount")) for one in priced["tiers"]]
    return priced


def _previous(old, new):
    """The old values of the changed fields. A list comes whole."""
    pairs = {name: (old.get(name), new.get(name)) for name in old | new if old.get(name) != new.get(name)}
    return {name: _previous(a, b) if type(a) is type(b) is dict else a for name, (a, b) in pairs.items()}


def _items(subscription):
    return subscription["items"]["data"]


def _interval(subscription):
    recurring = _items(subscription)[0]["price"]["recurring"]
    return recurring["interval_count"], recurring["interval"]


def _period_end(subscription):
    return _items(subscription)[0]["current_period_end"]


class StripeSubscriptions(StripeBooks):
    """`events` is served from its end, in the order in which a test leaves it."""

    def __init__(self):
        super().__init__()
        kinds = ("customers", "prices", "coupons", "discounts", "subscriptions", "subscription_items")
        self.stored |= {kind: {} for kind in kinds}
        self.events, self.left_behind = [], set()

    def _new(self, kind, prefix, fields):
        id = fields.get("id") or f"{prefix}_{next(self.numbers):04}"
        self.stored[f"{kind}s"][id] = {
            "object": kind,
            "created": self.now(),
            "metadata": {},
            **fields,
            "id": id,
        }
        return self.stored[f"{kind}s"][id]

    def _find(self, id):
        (found,) = [objects[id] for objects in self.stored.values() if id in objects]
        return found

    def _emit(self, verb, found, **data):
        prefix = "customer." if found["object"] in ("subscription", "discount", "tax_id") else ""
        event = {
            "id": "evt_" + sha256(b"%d" % next(self.numbers)).hexdigest()[:24],  # ids do not sort by time
            "object": "event",
            "api_version": stripe.api_version,
            "created": self.now(),
            "type": f"{prefix}{found['object']}.{verb}",
            "data": {"object": present(found), **data},
        }
        self.events.append(event)
        return found["id"]

    @contextmanager
    def _changing(self, id):
        """Yields an object, and then emits what has changed. An item's changes are its subscription's."""
        found = self._find(id)
        subject = self._find(found.get("subscription", id))
        before = present(subject)
        yield found
        if previous := _previous(before, present(subject)):
            self._emit("updated", subject, previous_attributes=previous)
        if "status" in previous and "paused" in (previous["status"], subject["status"]):
            self._emit("paused" if subject["status"] == "paused" else "resumed", subject)

    def _set(self, found, fields):
        for name, value in fields.items():
            if name == "metadata":
                found[name] = {key: text for key, text in (found[name] | value).items() if text}
            elif name == "address" and value:
                found[name] = _nulls("line1 line2 postal_code city state country") | value
            elif name == "pause_collection" and value:
                found[name] = {"resumes_at": None, **value}
            elif name == "price":
                found[name] = self.stored["prices"][value]
            elif name.endswith("tax_rates"):
                found[name] = self._rates(value)
            elif name in ("items", "tax_ids", "status"):
                getattr(self, f"_set_{name}")(found, value)
            else:
                found[name] = value

    def _set_status(self, subscription, status):
        subscription["status"] = status
        subscription.pop("status_details", None)
        if status == "paused":
            why = {"type": "subscription", "subscription": {"type": "pause_requested"}}
            subscription["status_details"] = {"paused": {"transitioned_at": self.now(), **why}}

    def _set_tax_ids(self, customer, values):
        tax_ids = customer["tax_ids"]["data"]
        while tax_ids:
            self._emit("deleted", tax_ids.pop())
        for kind, value in values.items():
            tax_id = {"id": f"txi_{next(self.numbers)}", "object": "tax_id", "customer": customer["id"]}
            tax_ids.append({**tax_id, "type": kind, "value": value})
            self._emit("created", tax_ids[-1])

    def _set_items(self, subscription, quantities):
        old, items = {one["price"]["id"]: one for one in _items(subscription)}, []
        period = {
            name: one[name] for one in old.values() for name in one if name.startswith("current_period")
        }
        for price, quantity in quantities.items():
            new = {"subscription": subscription["id"], "discounts": [], "tax_rates": [], **period}
            item = old.pop(price, None) or self._new("subscription_item", "si", new)
            self._set(item, {"price": price, "quantity": quantity})
            if item["price"]["recurring"]["usage_type"] == "metered":
                del item["quantity"]
            items.append(item)
        for item in old.values():
            for discount in list(item["discounts"]):
                self._detach(discount)
            del self.stored["subscription_items"][item["id"]]
        subscription["items"]["data"] = items

    def add_product(self, name="Hosting", **fields):
        product = {"name": name, "active": True, "tax_code": "txcd_saas", **fields}
        return self._emit("created", self._new("product", "prod", product))

    def add_price(
        self, product, unit_amount=None, interval="month", interval_count=1, usage_type="licensed", **fields
    ):
        price = {
            **_nulls("nickname lookup_key transform_quantity custom_unit_amount"),
            "product": self.stored["products"][product],
            "active": True,
            "currency": "chf",
            "type": "recurring",
            "recurring": {"interval": interval, "interval_count": interval_count, "usage_type": usage_type},
            "billing_scheme": "tiered" if "tiers" in fields else "per_unit",
            "tiers_mode": "graduated" if "tiers" in fields else None,
            "tax_behavior": "unspecified",
            **_with_decimals({"unit_amount": unit_amount, **fields}),
        }
        own = {name: price[name] for name in price if name.startswith("unit_amount") or name == "tiers"}
        price["currency_options"] = {
            currency: _with_decimals({"tax_behavior": price["tax_behavior"], **option})
            for currency, option in {price["currency"]: own, **fields.get("currency_options", {})}.items()
        }
        return self._emit("created", self._new("price", "price", price))

    def add_coupon(self, **fields):
        coupon = {
            **_nulls("name percent_off amount_off duration_in_months"),
            "currency": "chf" if "amount_off" in fields else None,
            "duration": "repeating" if "duration_in_months" in fields else "forever",
            "valid": True,
        }
        return self._emit("created", self._new("coupon", "co", coupon | fields))

    def delete_coupon(self, id):
        """Its discounts stay."""
        self.stored["coupons"][id]["valid"] = False
        self._emit("deleted", self.stored["coupons"].pop(id))

    def add_customer(self, name="Acme AG", id=None, tax_ids=None, **fields):
        """`tax_ids` has the values by type, such as "ch_vat"."""
        customer = self._new("customer", "cus", {"id": id, **_nulls("email address description discount")})
        customer["tax_ids"] = {"object": "list", "data": [], "has_more": False}
        self._set(customer, {"name": name, "preferred_locales": [], "tax_exempt": "none", **fields})
        self._emit("created", customer)
        self._set_tax_ids(customer, tax_ids or {})
        return customer["id"]

    def delete_customer(self, id):
        customer = self.stored["customers"][id]
        for subscription in self._running():
            if subscription["customer"] is customer:
                self.cancel(subscription["id"])
        if customer["discount"]:
            self._detach(customer["discount"])
        self.deleted.add(self._emit("deleted", self.stored["customers"].pop(id)))
        customer.clear()
        customer |= self.customer(id)

    def customer(self, id):
        return super().customer(id) | ({} if id in self.deleted else self.stored["customers"].get(id, {}))

    def subscribe(self, customer, items, quantity=1, *, coupons=(), id=None, **fields):
        """`items` is a price, or quantities by price."""
        now, trial_end = self.now(), fields.get("trial_end")
        items = {items: quantity} if isinstance(items, str) else items
        defaults = {
            **_nulls("trial_end cancel_at canceled_at ended_at pause_collection latest_invoice"),
            **_nulls("description schedule pending_update test_clock billing_cycle_anchor_config"),
            "id": id,
            "customer": self.stored["customers"][customer],
            "status": "trialing" if trial_end else "active",
            "currency": self.stored["prices"][next(iter(items))]["currency"],
            "start_date": now,
            "trial_start": trial_end and now,
            "billing_cycle_anchor": trial_end or now,
            "billing_mode": {"type": "classic"},
            "collection_method": "charge_automatically",
            "cancel_at_period_end": False,
            "trial_settings": {"end_behavior": {"missing_payment_method": "create_invoice"}},
            "automatic_tax": {"enabled": False},
            "default_tax_rates": [],
            "discounts": [],
        }
        subscription = self._new("subscription", "sub", defaults)
        subscription["items"] = {
            "data": [],
            "url": f"/v1/subscription_items?subscription={subscription['id']}",
        }
        self._set(subscription, {"items": items, **fields})
        for coupon in coupons:
            self._attach(subscription, coupon)
        self._begin_period(subscription, "create")
        return self._emit("created", subscription)

    def item_ids(self, subscription):
        return [one["id"] for one in _items(self._find(subscription))]

    def update(self, id, **fields):
        """Changes any object. A subscription's `price` and `quantity` are those of its first item, and
        `items` replaces them all. Metadata is merged, and "" removes a key."""
        with self._changing(id) as found:
            if not found["object"].startswith("subscription"):
                self._set(found, fields)
                return
            subscription, now = self._find(found.get("subscription", id)), self.now()
            interval, was_paused = _interval(subscription), subscription["status"] == "paused"
            of_item = {name: fields.pop(name) for name in ("price", "quantity") if name in fields}
            self._set(_items(found)[0] if found is subscription else found, of_item)
            self._set(found, fields)
            anchor = fields.get("trial_end") or fields.get("billing_cycle_anchor")
            if fields.get("trial_end"):
                subscription["status"] = "trialing" if anchor > now else "active"
                subscription["trial_start"] = subscription["trial_start"] or now
            restarts = was_paused or interval != _interval(subscription)
            if anchor or (restarts and subscription["status"] not in ("paused", "trialing")):
                subscription["billing_cycle_anchor"] = anchor or now
                self._begin_period(subscription, "update")

    def discount(self, id, coupon):
        """Adds a discount to a subscription or an item, or replaces a customer's. Returns its id."""
        with self._changing(id) as found:
            return self._attach(found, coupon)

    def remove_discount(self, id):
        discount = self.stored["discounts"][id]
        with self._changing(discount["subscription"] or discount["customer"]):
            self._detach(discount)

    def _attach(self, holder, coupon_id):
        coupon, now = self.stored["coupons"][coupon_id], self.now()
        subject = self._find(holder.get("subscription", holder["id"]))
        discount = {
            "id": f"di_{next(self.numbers)}",
            "object": "discount",
            "source": {"type": "coupon", "coupon": coupon},
            "start": now,
            "end": coupon["duration_in_months"] and add_intervals(now, coupon["duration_in_months"]),
            "customer": subject.get("customer", subject)["id"],
            "subscription": subject["id"] if "items" in subject else None,
            "subscription_item": None if holder is subject else holder["id"],
        }
        self.stored["discounts"][discount["id"]], old = discount, holder.get("discount")
        holder |= (
            {"discounts": [*holder["discounts"], discount]} if "items" in subject else {"discount": discount}
        )
        if not old:
            return self._emit("created", discount)
        del self.stored["discounts"][old["id"]]
        return self._emit("updated", discount, previous_attributes=_previous(present(old), present(discount)))

    def _detach(self, discount):
        if holder := discount["subscription_item"] or discount["subscription"]:
            self._find(holder)["discounts"].remove(discount)
        else:
            self._find(discount["customer"])["discount"] = None
        self._emit("deleted", self.stored["discounts"].pop(discount["id"]))
        del discount["end"]  # its invoices show a `deleted_discount` from now on
        discount["deleted"] = True

    def cancel(self, id, *, at=None, at_period_end=False):
        """Ends a subscription now, unless told when."""
        subscription = self._find(id)
        at = _period_end(subscription) if at_period_end else at
        fields = {"cancel_at": at, "cancel_at_period_end": at_period_end, "canceled_at": self.now()}
        if at:
            self.update(id, **fields)
        else:
            self._end(subscription, **fields)

    def move(self):
        """Becomes a new account, to which Stripe has copied the customers with their ids. The products and
        prices stand for those that the vendor has created anew."""
        self.left_behind |= self.stored["subscriptions"].keys()
        for kind in ("subscriptions", "subscription_items", "invoices", "invoiceitems", "credit_notes"):
            self.stored[kind].clear()
        self.events.clear()

    def withdraw_cancellation(self, id):
        self.update(id, cancel_at=None, cancel_at_period_end=False, canceled_at=None)

    def _end(self, subscription, **fields):
        self._set(subscription, {"status": "canceled", "ended_at": self.now(), **fields})
        self._emit("deleted", subscription)

    def _running(self):
        return [one for one in self.stored["subscriptions"].values() if one["status"] not in ENDED]

    def advance(self, to=None):
        """Does all that is due by `to`, or by now, each at its own time. `now` is then at least `to`."""
        clock = self.now
        to = to or clock()
        while due := [one for one in self._agenda() if one[0] and one[0] <= to]:
            at, act, id = min(due, key=lambda one: one[0])
            self.now = lambda at=at: at
            act(id)
        self.now = clock if clock() >= to else lambda: max(clock(), to)

    def _agenda(self):
        """Yields time, action and id. Within one second, a renewal comes last."""
        for id, discount in self.stored["discounts"].items():
            if not discount["subscription"] or self._find(discount["subscription"])["status"] not in ENDED:
                yield discount["end"], self.remove_discount, id
        for one in self._running():
            yield one["cancel_at"], lambda id: self._end(self._find(id)), one["id"]
            if pause := one["pause_collection"]:
                yield pause["resumes_at"], lambda id: self.update(id, pause_collection=None), one["id"]
            if one["status"] not in ("paused", "incomplete"):
                yield _period_end(one), self._renew, one["id"]

    def next_invoice(self, id):
        """Advances the whole account to a subscription's renewal, and returns that invoice of the books."""
        subscription = self._find(id)
        last = subscription["latest_invoice"]
        self.advance(_period_end(subscription))
        assert subscription["latest_invoice"] is not last, f"{id} is {subscription['status']}"
        return subscription["latest_invoice"]

    def _renew(self, id):
        with self._changing(id) as subscription:
            if subscription["status"] == "trialing":
                subscription["status"] = "active"
            self._begin_period(subscription, "cycle")

    def _begin_period(self, subscription, reason):
        now, (length, interval) = self.now(), _interval(subscription)
        ends = (add_intervals(subscription["billing_cycle_anchor"], n, interval) for n in count(0, length))
        end = next(one for one in ends if one > now)
        for item in _items(subscription):
            item.update(current_period_start=now, current_period_end=end)
        if subscription["cancel_at_period_end"]:
            subscription["cancel_at"] = end
        self._bill(subscription, reason)

    def _bill(self, subscription, reason):
        customer, number = subscription["customer"], f"{next(self.numbers):04}"
        discounts = list(subscription["discounts"] or filter(None, [customer["discount"]]))
        lines = compute_fee_lines(subscription, discounts, number)
        invoice = self.draft_invoice(
            number,
            customer=customer["id"],
            subscription=subscription["id"],
            currency=subscription["currency"],
            default_rates=[one["id"] for one in subscription["default_tax_rates"]],
            stripe_tax=subscription["automatic_tax"]["enabled"],
            exempt=customer["tax_exempt"] != "none",
            country=(customer["address"] or {}).get("country"),
        )
        invoice |= {"lines": {"data": lines}, "discounts": discounts}
        invoice["total_discount_amounts"] = [one for line in lines for one in line["discount_amounts"]]
        invoice["billing_reason"] = f"subscription_{reason}"
        subscription["latest_invoice"] = self._add_up(invoice)
        self._emit("created", invoice)
        if pause := subscription["pause_collection"]:
            statuses = {"keep_as_draft": "draft", "mark_uncollectible": "uncollectible", "void": "void"}
            invoice |= {"status": statuses[pause["behavior"]], "automatically_finalizes_at": None}
            return
        self._emit("finalized", self.finalize(invoice))
        if subscription["status"] in ("active", "trialing"):
            self._emit("paid", self.pay(invoice))
        used = {one["discount"]["id"]: one["discount"] for line in lines for one in line["discount_amounts"]}
        for discount in used.values():
            if discount["source"]["coupon"]["duration"] == "once":
                self._detach(discount)

<?xml version="1.0" encoding="UTF-8"?>
{# Cross Industry Invoice (UN/CEFACT D22B), profile EN 16931. The BT numbers in comments name the standard's business terms. #}
{% macro party(one) %}
<ram:Name>{{ one.address.name }}</ram:Name>
<ram:PostalTradeAddress>
{% if one.address.postal_code %}
<ram:PostcodeCode>{{ one.address.postal_code }}</ram:PostcodeCode>
{% endif %}
{% if one.address.street %}<ram:LineOne>{{ street(one.address) }}</ram:LineOne>{% endif %}
<ram:CityName>{{ one.address.town }}</ram:CityName>
<ram:CountryID>{{ country(one.address.country) }}</ram:CountryID>
{% if one.address.state %}
<ram:CountrySubDivisionName>{{ one.address.state }}</ram:CountrySubDivisionName>
{% endif %}
</ram:PostalTradeAddress>
{% if one.vat_number and has_rates %}<ram:SpecifiedTaxRegistration><ram:ID schemeID="VA">{{ vat_identifier(one) }}</ram:ID></ram:SpecifiedTaxRegistration>{% endif %}
{% endmacro %}
{% macro day(value) %}<udt:DateTimeString format="102">{{ value.strftime("%Y%m%d") }}</udt:DateTimeString>{% endmacro %}
<rsm:CrossIndustryInvoice xmlns:rsm="urn:un:unece:uncefact:data:standard:CrossIndustryInvoice:100" xmlns:ram="urn:un:unece:uncefact:data:standard:ReusableAggregateBusinessInformationEntity:100" xmlns:udt="urn:un:unece:uncefact:data:standard:UnqualifiedDataType:100" xmlns:qdt="urn:un:unece:uncefact:data:standard:QualifiedDataType:100">
<rsm:ExchangedDocumentContext>
<ram:GuidelineSpecifiedDocumentContextParameter><ram:ID>urn:cen.eu:en16931:2017</ram:ID></ram:GuidelineSpecifiedDocumentContextParameter>
</rsm:ExchangedDocumentContext>
<rsm:ExchangedDocument>
<ram:ID>{{ document.number }}</ram:ID>{# BT-1 #}
<ram:TypeCode>{{ 381 if document.kind == "credit-note" else 380 }}</ram:TypeCode>{# BT-3 #}
<ram:IssueDateTime>{{ day(document.issued_on) }}</ram:IssueDateTime>{# BT-2 #}
{% for note in document.notes %}<ram:IncludedNote><ram:Content>{{ note }}</ram:Content></ram:IncludedNote>
{% endfor %}
</rsm:ExchangedDocument>
<rsm:SupplyChainTradeTransaction>
{% for line in document.lines %}
<ram:IncludedSupplyChainTradeLineItem>
<ram:AssociatedDocumentLineDocument><ram:LineID>{{ loop.index }}</ram:LineID></ram:AssociatedDocumentLineDocument>
<ram:SpecifiedTradeProduct><ram:Name>{{ line.text }}</ram:Name>{% if line.detail %}<ram:Description>{{ line.detail }}</ram:Description>{% endif %}</ram:SpecifiedTradeProduct>
<ram:SpecifiedLineTradeAgreement><ram:NetPriceProductTradePrice><ram:ChargeAmount>{{ amount(line.amount | abs) }}</ram:ChargeAmount></ram:NetPriceProductTradePrice></ram:SpecifiedLineTradeAgreement>
<ram:SpecifiedLineTradeDelivery><ram:BilledQuantity unitCode="C62">{{ -1 if line.amount < 0 else 1 }}</ram:BilledQuantity></ram:SpecifiedLineTradeDelivery>
<ram:SpecifiedLineTradeSettlement>
<ram:ApplicableTradeTax><ram:TypeCode>VAT</ram:TypeCode><ram:CategoryCode>{{ category(line.vat_percent) }}</ram:CategoryCode>{% if has_rates %}<ram:RateApplicablePercent>{{ line.vat_percent or 0 }}</ram:RateApplicablePercent>{% endif %}</ram:ApplicableTradeTax>
<ram:SpecifiedTradeSettlementLineMonetarySummation><ram:LineTotalAmount>{{ amount(line.amount) }}</ram:LineTotalAmount></ram:SpecifiedTradeSettlementLineMonetarySummation>
</ram:SpecifiedLineTradeSettlement>
</ram:IncludedSupplyChainTradeLineItem>
{% endfor %}
<ram:ApplicableHeaderTradeAgreement>
{% if document.customer_reference %}<ram:BuyerReference>{{ document.customer_reference }}</ram:BuyerReference>{% endif %}
<ram:SellerTradeParty>{% if not document.vat or (document.tax_number and not document.seller.vat_number) %}<ram:ID>{{ document.seller.address.name }}</ram:ID>{% endif %}{{ party(document.seller) }}
{%- if document.tax_number %}<ram:SpecifiedTaxRegistration><ram:ID schemeID="FC">{{ document.tax_number }}</ram:ID></ram:SpecifiedTaxRegistration>{# BT-32 #}{% endif %}</ram:SellerTradeParty>
<ram:BuyerTradeParty><ram:ID>{{ document.account }}</ram:ID>{{ party(document.customer) }}</ram:BuyerTradeParty>
</ram:ApplicableHeaderTradeAgreement>
<ram:ApplicableHeaderTradeDelivery><ram:ShipToTradeParty><ram:PostalTradeAddress><ram:CountryID>{{ country(document.customer.address.country) }}</ram:CountryID></ram:PostalTradeAddress></ram:ShipToTradeParty></ram:ApplicableHeaderTradeDelivery>{# BT-80 #}
<ram:ApplicableHeaderTradeSettlement>
{% if document.payment_reference %}<ram:PaymentReference>{{ document.payment_reference }}</ram:PaymentReference>{% endif %}
<ram:InvoiceCurrencyCode>{{ document.currency }}</ram:InvoiceCurrencyCode>
{% if document.payment_account %}<ram:SpecifiedTradeSettlementPaymentMeans><ram:TypeCode>30</ram:TypeCode><ram:PayeePartyCreditorFinancialAccount><ram:IBANID>{{ document.payment_account }}</ram:IBANID></ram:PayeePartyCreditorFinancialAccount></ram:SpecifiedTradeSettlementPaymentMeans>{% endif %}
{% for one in taxes %}
<ram:ApplicableTradeTax>
<ram:CalculatedAmount>{{ amount(one.vat) }}</ram:CalculatedAmount>
<ram:TypeCode>VAT</ram:TypeCode>
{% if category(one.percent) != "S" %}<ram:ExemptionReason>{{ exemptions[category(one.percent)] }}</ram:ExemptionReason>{% endif %}
<ram:BasisAmount>{{ amount(one.net) }}</ram:BasisAmount>
<ram:CategoryCode>{{ category(one.percent) }}</ram:CategoryCode>
{% if category(one.percent) == "AE" %}<ram:ExemptionReasonCode>VATEX-EU-AE</ram:ExemptionReasonCode>{% endif %}
{% if has_rates %}<ram:RateApplicablePercent>{{ one.percent or 0 }}</ram:RateApplicablePercent>{% endif %}
</ram:ApplicableTradeTax>
{% endfor %}
{% if document.first_day %}<ram:BillingSpecifiedPeriod><ram:StartDateTime>{{ day(document.first_day) }}</ram:StartDateTime><ram:EndDateTime>{{ day(document.last_day) }}</ram:EndDateTime></ram:BillingSpecifiedPeriod>{% endif %}
<ram:SpecifiedTradePaymentTerms>{% if document.payment_instructions %}<ram:Description>{{ document.payment_instructions }}</ram:Description>{# BT-20 #}{% endif %}<ram:DueDateDateTime>{{ day(document.due_on) }}</ram:DueDateDateTime></ram:SpecifiedTradePaymentTerms>
<ram:SpecifiedTradeSettlementHeaderMonetarySummation>
<ram:LineTotalAmount>{{ amount(document.net) }}</ram:LineTotalAmount>
<ram:TaxBasisTotalAmount>{{ amount(document.net) }}</ram:TaxBasisTotalAmount>
<ram:TaxTotalAmount currencyID="{{ document.currency }}">{{ amount(document.total - document.rounding - document.net) }}</ram:TaxTotalAmount>
{% if document.rounding %}<ram:RoundingAmount>{{ amount(document.rounding) }}</ram:RoundingAmount>{% endif %}
<ram:GrandTotalAmount>{{ amount(document.total - document.rounding) }}</ram:GrandTotalAmount>
<ram:DuePayableAmount>{{ amount(document.total) }}</ram:DuePayableAmount>
</ram:SpecifiedTradeSettlementHeaderMonetarySummation>
{% if document.of_invoice %}<ram:InvoiceReferencedDocument><ram:IssuerAssignedID>{{ document.of_invoice }}</ram:IssuerAssignedID></ram:InvoiceReferencedDocument>{% endif %}
</ram:ApplicableHeaderTradeSettlement>
</rsm:SupplyChainTradeTransaction>
</rsm:CrossIndustryInvoice>

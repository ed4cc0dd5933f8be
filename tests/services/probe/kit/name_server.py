"""A recursive resolver on loopback, over UDP and TCP, with the faults that real ones have."""

from __future__ import annotations

import socket
import socketserver
import threading
from contextlib import ExitStack

import dns.edns
import dns.exception
import dns.flags
import dns.message
import dns.query
import dns.rcode
import dns.rdatatype
import dns.rrset

ZONE = "example."
KNOWN = {"a.root-servers.net.": {"A": ["192.0.2.1"]}}


class NameServer:
    """`records` has the vendor's names: {"app.example.": {"A": [...]}}, or {"CNAME": [name]}.

    `fault` is that of the resolver, for every name that is not in `cached`; `zone_fault` that of the vendor's
    name servers. Either is "silent", "filtered" or an rcode's name. `dropped` are record types that never get
    an answer, and `lost` is how many of the next packets do not arrive.
    """

    def __init__(self):
        self.records, self.cached, self.dropped = {}, set(), set()
        self.fault = self.zone_fault = None
        self.lost = 0
        self.knows_edns = True
        self.asked = []
        self._stack = ExitStack()

    def __enter__(self):
        respond = self._respond

        class Udp(socketserver.BaseRequestHandler):
            def handle(self):
                if response := respond(dns.message.from_wire(self.request[0])):
                    packet = response.to_wire(max_size=512, prefer_truncation=True)
                    self.request[1].sendto(packet, self.client_address)

        class Tcp(socketserver.BaseRequestHandler):
            def handle(self):
                response = respond(dns.query.receive_tcp(self.request)[0])
                self.request.sendall(response.to_wire(max_size=65_535, prepend_length=True))

        while True:
            tcp = self._stack.enter_context(socketserver.TCPServer(("127.0.0.1", 0), Tcp))
            try:
                udp = self._stack.enter_context(socketserver.UDPServer(tcp.server_address, Udp))
                break
            except OSError:  # somebody has this port for UDP
                continue
        for server in (tcp, udp):
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            self._stack.callback(server.shutdown)
        self.address = tcp.server_address
        return self

    def __exit__(self, *_):
        self._stack.close()

    def _respond(self, query):
        name, kind = str(query.question[0].name), dns.rdatatype.to_text(query.question[0].rdtype)
        self.asked.append(name)
        fault = None if name in self.cached else self.fault or (name.endswith(ZONE) and self.zone_fault)
        if query.edns >= 0 and not self.knows_edns:
            fault = "FORMERR"
        if self.lost:
            self.lost -= 1
            return None
        if fault == "silent" or kind in self.dropped:
            return None
        response = dns.message.make_response(query, recursion_available=True)
        if fault == "filtered":
            response.use_edns(options=[dns.edns.EDEOption(dns.edns.EDECode.BLOCKED)])
            fault = "NXDOMAIN"
        if fault:
            response.set_rcode(dns.rcode.from_text(fault))
            return response
        records = KNOWN | self.records
        while alias := records.get(name, {}).get("CNAME"):
            response.answer.append(dns.rrset.from_text(name, 60, "IN", "CNAME", *alias))
            name = alias[0]
        if found := records.get(name, {}).get(kind):
            response.answer.append(dns.rrset.from_text(name, 60, "IN", kind, *found))
        else:
            zone = next((one for one in (ZONE, "com.") if name.endswith(one)), ".")
            response.authority.append(dns.rrset.from_text(zone, 60, "IN", "SOA", "ns. admin. 1 1 1 1 60"))
            response.set_rcode(dns.rcode.NOERROR if name in records else dns.rcode.NXDOMAIN)
        return response

    def getaddrinfo(self, host):
        """Does what glibc does, which cannot be sent to this server without root: asks for both families,
        waits 5 s for each, and tells only whether the name does not exist."""
        found = []
        for kind in ("A", "AAAA"):
            query = dns.message.make_query(host, kind)
            try:
                response, _ = dns.query.udp_with_fallback(query, self.address[0], 5, self.address[1])
            except dns.exception.Timeout, OSError:
                response = None
            if response is None or response.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
                raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
            found += [record.address for record in response.resolve_chaining().answer or ()]
        if not found:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return found

#include "server/net/client/presented_certificates.h"

#include <utility>

#include "proto/base/escape.h"
#include "server/net/client/identities.h"
#include "server/tls/authority.h"

namespace topod::net {

namespace {

void append_signature(const X509& certificate, std::string& key) {
  const ASN1_BIT_STRING* signature = nullptr;
  X509_get0_signature(&signature, nullptr, &certificate);
  key += std::to_string(ASN1_STRING_length(signature)) + ":";
  key.append(reinterpret_cast<const char*>(ASN1_STRING_get0_data(signature)),
             static_cast<size_t>(ASN1_STRING_length(signature)));
}

}  // namespace

const PresentedCertificates::Groups::value_type* PresentedCertificates::add(
    ConnectionId id, const std::string& address, const tls::Session& session) {
  const tls::CertificatePtr certificate = session.peer_certificate();
  if (certificate == nullptr) return nullptr;
  std::string key;
  append_signature(*certificate, key);
  for (int i = 0; i < sk_X509_num(session.peer_chain()); ++i) {
    append_signature(*sk_X509_value(session.peer_chain(), i), key);
  }
  const auto [entry, is_new] = groups_.try_emplace(std::move(key));
  Group& group = entry->second;
  if (is_new) {
    group.name = tls::common_name_of(*certificate);
    group.shown_name = escaped(
        group.name.empty() ? name_for_log(X509_get_subject_name(certificate.get())) : group.name);
    group.issuer = tls::issuer_name(*certificate);
    group.issued_s = tls::issued_s(*certificate);
    group.until_s = tls::seconds_of(X509_get0_notAfter(certificate.get()));
  }
  group.connections.insert(id);
  ++group.by_address[address];
  group_of_.emplace(id, entry);
  ++version_;
  return &*entry;
}

void PresentedCertificates::remove(ConnectionId id, const std::string& address) {
  const auto removed = group_of_.extract(id);
  if (removed.empty()) return;
  Group& group = removed.mapped()->second;
  group.connections.erase(id);
  if (--group.by_address[address] == 0) group.by_address.erase(address);
  if (group.connections.empty()) groups_.erase(removed.mapped());
  ++version_;
}

std::vector<tls::Presented> PresentedCertificates::summary(const std::string& ca) const {
  std::vector<tls::Presented> all;
  for (const auto& [key, group] : groups_) {
    const bool has_old_ca = !ca.empty() && group.issuer != ca;
    for (const auto& [address, count] : group.by_address) {
      all.push_back({group.shown_name, address, group.until_s, count, has_old_ca});
    }
  }
  return all;
}

}  // namespace topod::net

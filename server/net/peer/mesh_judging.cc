// Which connection becomes the link with a member, and which process is a copy of one.
#include "server/net/peer/mesh.h"

namespace topod::net {

// Whether this connection may replace the member's link, given what both ends know of that link.
Refusal PeerMesh::judge(const PeerLink& link, Member& member) {
  const Hello& peer = link.peer();
  if (peer.feature_level < required_level_) return Refusal::kLowLevel;
  for (const auto& other : members_) {
    if (other.get() != &member && other->link && other->link->peer().instance == peer.instance) {
      return Refusal::kCopiedDirectory;
    }
  }
  if (member.copies.is_copy(peer.run)) return Refusal::kCopy;
  if (!member.link) return Refusal::kNone;
  const Hello& linked = member.link->peer();
  const bool is_silent = link_clock_ms() - member.link->heard_ms() > kPeerAnswersMs;
  const bool takes_over = linked.instance == peer.instance
                              ? is_silent
                              : handler_->has_admitted(peer.server, peer.instance);
  if (takes_over) return Refusal::kNone;
  if (linked.run != peer.run) {
    if (linked.instance != peer.instance) return Refusal::kSecondProcess;
    if (member.is_redialing) stop_dialing(member);
    const PeerCopies::Verdict verdict = member.copies.suspect(peer.run, link_clock_ms());
    if (member.copies.begin_probe()) {
      member.probed.reset();
      member.dialer.dial();
    }
    // The process dials again in a moment, and gets the verdict then.
    const bool is_pending = verdict == PeerCopies::Verdict::kPending;
    return is_pending ? Refusal::kAlreadyLinked : Refusal::kSecondProcess;
  }
  // Where the other end decides, it knows why it wants another connection. Where this one does,
  // the other end may have dialed before it saw the link, or after it lost it.
  if (!link.handshake().has_last_word()) return Refusal::kNone;
  return peer.last_link == member.last_link ? Refusal::kNone : Refusal::kAlreadyLinked;
}

void PeerMesh::link_verified(PeerLink& link) {
  const Refusal refusal = judge(link, entry_of(link.peer().server));
  if (refusal == Refusal::kNone) {
    link.proceed();
  } else {
    link.refuse(refusal);
  }
}

// The member's line names its address first. Those behind it may come from an outdated file.
void PeerMesh::note_probed(Member& member, const PeerLink& probe) {
  if (!member.copies.is_probing()) return;
  member.copies.acquit(probe.peer().run);
  if (probe.handshake().refusal() == Refusal::kAlreadyLinked &&
      member.dialer.is_at_first_address()) {
    member.probed = probe.peer().run;
  }
}

void PeerMesh::end_probe(Member& member) {
  std::optional<uint64_t> linked;
  if (member.link) linked = member.link->peer().run;
  member.copies.end_probe(member.probed, linked);
}

}  // namespace topod::net

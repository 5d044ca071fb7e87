// Checks what a step of the quorum has changed, before its effects are performed. Each assertion holds for any input
// and any content of the disk, so only a bug in this folder can violate it. For example, nothing is asserted about the
// leader that another node names, or about a log that is shorter than the high watermark.
import assert from 'node:assert/strict'
import { isSelfVoter, majority, type Quorum, type Role } from './state.ts'

/** The state before a step. */
export type Before = Pick<Quorum, 'epoch' | 'leaderId' | 'role' | 'votedId' | 'highWatermark'>

export function checkInvariants(quorum: Quorum, before: Before): void {
  const { epoch, highWatermark, isFresh, role } = quorum
  assert(epoch >= before.epoch, 'the epoch never decreases')
  assert(highWatermark >= before.highWatermark, 'the high watermark never decreases')
  assert(isFresh || role.kind === 'absent' || quorum.stored?.leaderEpoch === epoch, 'an epoch is stored before its use')
  checkVote(quorum, before)
  if (role.kind === 'leader') checkLeader(quorum, role, before)
  else if (highWatermark > before.highWatermark) {
    const isCommitted = role.kind === 'follower' && highWatermark <= role.leaderHighWatermark
    assert(isCommitted, 'a follower commits only what its leader has committed')
    assert(highWatermark <= quorum.syncedEndOffset, 'a follower has synced what it commits')
  }
}

function checkVote({ epoch, isFresh, nodeId, stored, votedId }: Quorum, before: Before): void {
  // A node's own id is also the mark for a vote that it may have cast before a restart.
  if (votedId === -1 || votedId === nodeId) return
  if (epoch === before.epoch && votedId === before.votedId) return
  assert(epoch > before.epoch || before.votedId === -1, 'a node votes once in an epoch')
  assert(!isFresh, 'a node that started with an empty directory does not vote')
  assert(stored?.votedId === votedId, 'a vote is stored before it is sent')
}

function checkLeader(quorum: Quorum, role: Role & { kind: 'leader' }, before: Before): void {
  const { epoch, highWatermark, nodeId } = quorum
  assert(quorum.leaderId === nodeId, 'a leader knows no other leader of its epoch')
  if (role !== before.role) {
    assert(epoch > before.epoch || before.role.kind === 'candidate', 'a process leads only an epoch that it has begun')
    assert(role.grantingVoters.length >= majority(quorum), 'a leader has the votes of a majority')
  }
  if (highWatermark === before.highWatermark) return
  assert(highWatermark > role.epochStartOffset, "the first commit of a leader includes a record of the leader's epoch")
  let copies = isSelfVoter(quorum) && quorum.syncedEndOffset >= highWatermark ? 1 : 0
  for (const voter of quorum.voterSet.voters) {
    if ((role.replicas.get(voter.nodeId)?.logEndOffset ?? -1) >= highWatermark) copies++
  }
  assert(copies >= majority(quorum), 'a majority has synced what is committed')
}

// The rules for changes of the voters, one at a time on a single node.
import { test } from 'tap'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'
import { decideVoterChange, type VoterChange } from '../../../replication/quorum/voter-changes.ts'
import { dynamicVoters, PLACEHOLDER_DIRECTORY, staticVoters, voterOf } from '../../../replication/quorum/voters.ts'
import { shows } from '../../harness/shows.ts'
import { advance, kinds, Node } from './driver.ts'

const voter = (id: number, directoryId = `d${id}`) => voterOf(id, directoryId, [])
const setOf = (ids: number[], endOffset = 0) =>
  dynamicVoters(
    ids.map(id => voter(id)),
    endOffset
  )
const decide = (node: Node, change: VoterChange) => decideVoterChange(node.quorum, change, node.nowMs)
const REMOVE_3 = { kind: 'remove', voter: voter(3) } as const

/** Appends and syncs one record, which may change the voters. */
function append(node: Node, ids?: number[]): void {
  const logEndOffset = node.quorum.logEndOffset + 1
  node.take({ kind: 'appended', logEndOffset, lastEpoch: node.quorum.epoch })
  if (ids) node.take({ kind: 'voters-read', voterSet: setOf(ids, logEndOffset) })
  node.take({ kind: 'synced', syncedEndOffset: logEndOffset })
}

/** Node 1 as the leader of three voters. The record of its epoch is at offset 5 and is not committed. */
function elected(voterSet = setOf([1, 2, 3], 5)): Node {
  const node = new Node(3, { directoryId: 'd1', voterSet }, 5, 1)
  node.begun(2, 2)
  node.fetchAnswered(5)
  node.tick()
  node.answered(2, true)
  node.answered(2, true)
  append(node)
  return node
}

test("a voter change waits for the commit of the previous change and of a record in the leader's epoch", async t => {
  const node = elected()
  node.fetched(2, 5, 'd2')
  shows(t, decide(node, REMOVE_3), { kind: 'wait', why: /in its epoch/ })
  node.fetched(2, 6, 'd2')
  t.strictSame(decide(node, REMOVE_3), { kind: 'append', voters: [voter(1), voter(2)] })
  append(node, [1, 2])
  shows(t, decide(node, { kind: 'remove', voter: voter(2) }), { kind: 'wait', why: /previous change/ })
  t.strictSame(node.fetched(3, 7, 'd3'), [], 'the removed voter does not count from the append on')
  t.strictSame(node.fetched(2, 7, 'new'), [], 'the id of a voter does not count with another directory')
  t.strictSame(node.fetched(2, 7, 'd2'), [advance(7)])
})

test('a voter change waits until the new voter has caught up and a majority of the new voter set is live', async t => {
  const node = elected()
  const add = { kind: 'add', voter: voter(4) } as const
  node.fetched(2, 6, 'd2')
  shows(t, decide(node, add), { why: /does not fetch/ })
  node.fetched(4, 2, 'd4')
  shows(t, decide(node, add), { why: /has not caught up/ })
  node.fetched(4, 6, 'd4')
  shows(t, decide(node, add), { kind: 'append' })
  shows(t, decide(node, { kind: 'remove', voter: voter(2) }), { kind: 'wait', why: /do not respond: 3$/ })
  shows(t, decide(node, { kind: 'add', voter: voter(3, 'new') }), { errorCode: ErrorCode.DUPLICATE_VOTER })
  shows(t, decide(node, { kind: 'remove', voter: voter(3, 'new') }), { errorCode: ErrorCode.VOTER_NOT_FOUND })
})

test('a leader that removes itself is not counted for the majority, and resigns once the removal commits', async t => {
  const node = elected()
  node.fetched(2, 6, 'd2')
  append(node, [2, 3])
  t.strictSame(node.fetched(2, 7, 'd2'), [])
  t.strictSame(node.fetched(3, 7, 'd3'), [advance(7)])
  t.strictSame(kinds(node.tick()), ['resigned', 'unattached', 'send-end', 'send-end'])
  t.strictSame(kinds(node.tick()), ['search'], 'the node is an observer now')
})

test("a voter whose removal is uncommitted may be a candidate, but only the remaining voters' votes count", async t => {
  const voterSet = { ...setOf([2, 3], 5), previous: setOf([1, 2, 3]).voters }
  const node = new Node(3, { directoryId: 'd1', voterSet }, 5, 1)
  node.tick()
  for (const role of ['prospective', 'candidate']) {
    node.answered(2, true)
    node.answered(4, true)
    t.equal(node.role, role)
    node.answered(3, true)
  }
  t.equal(node.role, 'leader')
})

test('an observer votes only if the request names its directory id, and for only one candidate directory', async t => {
  const node = new Node(3, { directoryId: 'new', voterSet: setOf([1, 2, 3]) })
  const request = { token: 0, candidateId: 4, epoch: 1, lastOffset: 0, lastOffsetEpoch: 0, isPreVote: false }
  const ask = (voterDirectoryId: string, candidateDirectoryId: string) =>
    node.take({ kind: 'vote-requested', ...request, voterDirectoryId, candidateDirectoryId }).at(-1)
  t.notOk(node.grants(2, 1, false), 'a candidate at kraft.version 0')
  shows(t, ask('d1', 'd4'), { errorCode: ErrorCode.INVALID_VOTER_KEY, isGranted: false })
  shows(t, ask('new', 'd4'), { isGranted: true })
  shows(t, ask('new', 'other'), { isGranted: false })
})

const listed = (id: number, directoryId = `d${id}`) =>
  voterOf(id, directoryId, [{ name: 'CONTROLLER', host: `node-${id}`, port: 9093 }])
const STATIC = staticVoters([1, 2, 3].map(id => listed(id, ZERO_UUID)))
const WITH_PLACEHOLDER = [listed(1), listed(2), listed(3, PLACEHOLDER_DIRECTORY)]
const UPGRADE = { kind: 'upgrade', registered: new Map(), allowsPlaceholders: true } as const

test('an upgrade gives a silent voter a placeholder only on request, and only while a majority runs', async t => {
  const node = elected(STATIC)
  node.fetched(2, 6, 'd2')
  shows(t, decide(node, { ...UPGRADE, allowsPlaceholders: false }), { kind: 'wait', why: /moldau quorum remove 3/ })
  t.strictSame(decide(node, UPGRADE), { kind: 'append', voters: WITH_PLACEHOLDER })
  node.nowMs++
  shows(t, decide(node, UPGRADE), { kind: 'wait', why: /do not respond: 2, 3$/ })
})

test('an upgrade uses no placeholder for a voter that fetches or whose directory id is registered', async t => {
  const node = elected(STATIC)
  const complete = { kind: 'append', voters: [listed(1), listed(2), listed(3)] }
  node.fetched(2, 6, 'd2')
  t.strictSame(decide(node, { ...UPGRADE, registered: new Map([[3, 'd3']]) }), complete)
  node.fetched(3, 6, ZERO_UUID)
  shows(t, decide(node, UPGRADE), { kind: 'wait', why: /voter 3 has not reported its directory id$/ })
  node.fetched(3, 6, 'd3')
  t.strictSame(decide(node, UPGRADE), complete)
})

test('no node commits or votes under a placeholder', async t => {
  const voterSet = dynamicVoters(WITH_PLACEHOLDER, 5)
  const leader = elected(voterSet)
  for (const directoryId of ['d3', 'new', ZERO_UUID]) t.strictSame(leader.fetched(3, 6, directoryId), [])
  t.strictSame(leader.fetched(2, 6, 'd2'), [advance(6)])
  const returned = new Node(3, { nodeId: 3, directoryId: 'd3', voterSet: STATIC })
  const request = { token: 0, candidateId: 2, epoch: 1, lastOffset: 0, lastOffsetEpoch: 0, isPreVote: false }
  const directories = { voterDirectoryId: PLACEHOLDER_DIRECTORY, candidateDirectoryId: 'd2' }
  shows(t, returned.take({ kind: 'vote-requested', ...request, ...directories }).at(-1), { isGranted: false })
})

test('an update replaces a placeholder, but neither a real directory id nor a removed voter', async t => {
  const node = elected(dynamicVoters(WITH_PLACEHOLDER, 5))
  const update = (id: number) => decide(node, { kind: 'update', voter: listed(id, 'new') })
  node.fetched(2, 6, 'd2')
  t.strictSame(update(3), { kind: 'append', voters: [listed(1), listed(2), listed(3, 'new')] })
  shows(t, update(2), { errorCode: ErrorCode.VOTER_NOT_FOUND })
  const removal = decide(node, { kind: 'remove', voter: voter(3, PLACEHOLDER_DIRECTORY) })
  t.strictSame(removal, { kind: 'append', voters: [listed(1), listed(2)] })
  append(node, [1, 2])
  node.fetched(2, 7, 'd2')
  shows(t, update(3), { errorCode: ErrorCode.VOTER_NOT_FOUND })
})

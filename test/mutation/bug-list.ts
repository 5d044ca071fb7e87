// Bugs that would lose data or open a door, each with the test file that must notice it. known-bugs.ts plants them in a
// copy of the sources. The test files are cheap, and run the broker in their own process: the bundle in bin/ has no bug.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { PLANTS, type Plant } from '../simulate/plants/planted.ts'

export interface KnownBug {
  readonly name: string
  /** The source file, in which `find` occurs once. */
  readonly file: string
  readonly find: string
  readonly replace: string
  /** Each of them must fail. */
  readonly tests: readonly string[]
}

const SEQUENCES = 'clients/cluster/produce/sequences.ts'
const SEQUENCES_TEST = 'test/clients/kafkajs/sequences.test.ts'
const DELETION_TEST = 'test/broker/features/tiering/deletion.test.ts'
const FOLLOWING_TEST = 'test/broker/features/mirror/following.test.ts'
const CHANGE_PERMISSIONS_TEST = 'test/broker/features/backup/permissions.test.ts'
const REGISTRY_PERMISSIONS_TEST = 'test/broker/features/schemas/registry/permissions.test.ts'

export const KNOWN_BUGS: readonly KnownBug[] = [
  {
    name: 'other-records-count-as-a-retry',
    file: 'broker/features/kafkajs/failover/reused-sequences.ts',
    find: "result.kind === 'duplicate'",
    replace: 'false',
    tests: ['test/broker/features/kafkajs/reused-sequences.test.ts']
  },
  {
    name: 'unfinished-uploads-are-deleted',
    file: 'storage/remote/garbage.ts',
    find: 'unnamed.sequence <= log.sequence',
    replace: 'true',
    tests: ['test/storage/remote/remote-log-changes.test.ts']
  },
  {
    name: 'half-expired-segments-are-deleted',
    file: 'broker/features/tiering/uploads/led-remote-log.ts',
    find: 'range.endOffset <= startOffset',
    replace: 'range.baseOffset < startOffset',
    tests: ['test/broker/features/tiering/uploads/uploads.test.ts']
  },
  {
    name: 'diverged-local-segments-are-deleted',
    file: 'storage/log/retention.ts',
    find: ' && continues(log, remote)',
    replace: '',
    tests: ['test/storage/log/tiers.test.ts']
  },
  {
    name: 'replaced-cluster-deletes-segments',
    file: 'broker/features/tiering/deletion.ts',
    find: 'await reason.access.confirmOwner()',
    replace: '',
    tests: [DELETION_TEST]
  },
  {
    name: 'replaced-cluster-deletes-topic',
    file: 'broker/features/tiering/deletion.ts',
    find: 'await access.confirmOwner()',
    replace: '',
    tests: [DELETION_TEST]
  },
  {
    name: 'replaced-cluster-commits-upload',
    file: 'broker/features/tiering/segment-writer.ts',
    find: 'if (hasNewObjects)',
    replace: 'if (false)',
    tests: [DELETION_TEST]
  },
  {
    name: 'unknown-topic-is-deleted-without-a-record',
    file: 'broker/features/tiering/deletion.ts',
    find: ' && storeDeletionOf(image, topicId)?.erasedMs !== undefined',
    replace: '',
    tests: ['test/broker/features/backup/claims.test.ts']
  },
  {
    name: 'segment-gets-offset-that-it-cannot-hold',
    file: 'storage/log/segment-life.ts',
    find: '(last === undefined || active.offsetIndex.canHold(last))',
    replace: 'true',
    tests: ['test/storage/catalog/high-offsets.test.ts']
  },
  {
    name: 'mirror-commits-beyond-its-copy',
    file: 'broker/features/mirror/rounds/own-groups.ts',
    find: 'const offset = Math.min(wanted.offset, end)',
    replace: 'const offset = wanted.offset',
    tests: [FOLLOWING_TEST]
  },
  {
    name: 'mirror-removes-acls-of-others',
    file: 'broker/features/mirror/rounds/acls.ts',
    find: ' && acl.id === idOf(acl)',
    replace: '',
    tests: [FOLLOWING_TEST]
  },
  {
    name: 'mirror-deletes-promoted-topics',
    file: 'replication/controller/mirrors/mirrors.ts',
    find: 'if (deletesTopics && isPromoted(mirror))',
    replace: 'if (false)',
    tests: [FOLLOWING_TEST]
  },
  {
    name: 'new-leader-leaves-mirrored-transactions-open',
    file: 'broker/partitions/partition/partition.ts',
    find: 'if (!this.isReadOnly)',
    replace: 'if (false)',
    tests: ['test/broker/features/mirror/new-leader.test.ts']
  },
  {
    name: 'changing-mirrors-needs-only-the-right-to-look',
    file: 'broker/handlers/calls/mirror.ts',
    find: "json.length <= STATUS_BYTES_MAX && fieldsIn(json.toString()).action === 'status'",
    replace: 'true',
    tests: [CHANGE_PERMISSIONS_TEST]
  },
  {
    name: 'restoring-needs-only-the-right-to-look',
    file: 'broker/handlers/calls/store.ts',
    find: "request.action === 'status' || request.action === 'verify'",
    replace: 'true',
    tests: [CHANGE_PERMISSIONS_TEST]
  },
  {
    name: 'registry-forgets-highest-id',
    file: 'broker/features/schemas/registry/routes/deletion.ts',
    find: 'id: state.highestId(context)',
    replace: 'id: 0',
    tests: ['test/broker/features/schemas/registry/records.test.ts']
  },
  {
    name: 'registry-asks-no-majority',
    file: 'broker/features/schemas/topic/brokers.ts',
    find: 'replicas.length < 3 ?',
    replace: 'true ?',
    tests: ['test/broker/features/schemas/registry/leader.test.ts']
  },
  {
    name: 'registry-lets-references-reach-hidden-subjects',
    file: 'broker/features/schemas/registry/routes/offered.ts',
    find: "permissions.require('DESCRIBE', name)",
    replace: ';',
    tests: [REGISTRY_PERMISSIONS_TEST]
  },
  {
    name: 'registry-lets-any-writer-choose-ids',
    file: 'broker/features/schemas/registry/routes/registration.ts',
    find: "situation.permissions.require('ALTER_CONFIGS', '')",
    replace: '',
    tests: [REGISTRY_PERMISSIONS_TEST]
  },
  {
    name: 'piece-reuses-sequence-numbers',
    file: SEQUENCES,
    find: 'batch.whole?.sequence ?? ',
    replace: '',
    tests: [SEQUENCES_TEST]
  },
  {
    name: 'batch-overtakes-under-new-identity',
    file: SEQUENCES,
    find: 'following?.idAndEpoch !== idAndEpoch',
    replace: 'following === undefined',
    tests: [SEQUENCES_TEST]
  },
  {
    name: 'batch-in-doubt-is-pipelined',
    file: SEQUENCES,
    find: ' || batch.idAndEpoch !== undefined)',
    replace: ')',
    tests: [SEQUENCES_TEST]
  },
  ...PLANTS.flatMap(asKnownBug)
]

/** The simulator's run leaves out the plants that name a test file, so they are tried here. */
function asKnownBug({ name, changes, foundBy }: Plant): KnownBug[] {
  if (foundBy === undefined) return []
  assert.equal(changes.length, 1, `${name}: a known bug is one change`)
  return [{ name: name.replaceAll(' ', '-'), ...changes[0]!, tests: [foundBy] }]
}

/** The text of the bug's file in `tree`, with the bug. Throws if the code has changed so that the bug has no place. */
export function withBug({ name, file, find, replace }: KnownBug, tree: string): string {
  const parts = readFileSync(path.join(tree, file), 'utf8').split(find)
  if (parts.length !== 2) throw new Error(`${name}: found ${parts.length - 1} times in ${file}, not once: ${find}`)
  return parts.join(replace)
}

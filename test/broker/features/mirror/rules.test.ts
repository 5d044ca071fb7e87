// Which ACLs and settings a mirror copies, what its fetch session sends, and which records count as different.
import { test } from 'tap'
import { keyOf, SourceSession } from '../../../../broker/features/mirror/records/source-session.ts'
import { aclChanges } from '../../../../broker/features/mirror/rounds/acls.ts'
import { copiedSettings } from '../../../../broker/features/mirror/rounds/topic-settings.ts'
import { compareRecords, type Side } from '../../../../broker/features/mirror/verify/records.ts'
import { type Acl, AclOperation, AclPattern, AclPermission, AclResource } from '../../../../protocol/acls.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'

/** `+name` allows and `-name` denies. A name that ends with a dot is a prefix. */
function aclOf(text: string): Acl {
  return {
    resourceType: AclResource.TOPIC,
    resourceName: text.slice(1),
    patternType: text.endsWith('.') ? AclPattern.PREFIXED : AclPattern.LITERAL,
    principal: 'User:app',
    host: '*',
    operation: AclOperation.READ,
    permissionType: text.startsWith('+') ? AclPermission.ALLOW : AclPermission.DENY
  }
}

test('each DENY that limits a copied ALLOW is copied, and the ACLs of a promoted topic stay as they are', async t => {
  const added = (...texts: string[]) => aclChanges('m', texts.map(aclOf), { mirrored: ['a.b'], promoted: [] }, []).added
  const namesOf = (acls: readonly Acl[]) => acls.map(each => each.resourceName)
  t.strictSame(namesOf(added('+*', '-pay.', '-x', '+y')), ['*', 'pay.', 'x'])
  t.strictSame(namesOf(added('+a.', '-a.c', '-a.d.', '-x')), ['a.', 'a.c', 'a.d.'])
  const later = aclChanges('m', ['+*', '-a.b'].map(aclOf), { mirrored: ['c'], promoted: ['a.b'] }, added('+*', '+a.b'))
  t.strictSame(later, { added: [], removed: [] })
})

test('a new ALLOW that covers a promoted topic comes with its DENY', async t => {
  const added = (...present: string[]) => {
    const found = [aclOf('+*'), { ...aclOf('-a.b'), principal: 'User:*' }]
    const here = present.map(id => ({ ...aclOf(id), id }))
    return aclChanges('m', found, { mirrored: ['c'], promoted: ['a.b'] }, here).added.map(
      each => `${each.resourceName} ${each.principal}`
    )
  }
  t.strictSame(added(), ['* User:app', 'a.b User:app'])
  t.strictSame(added('+a.b'), ['* User:app'], 'unless the user has the right here already')
})

test('an inherited min.insync.replicas is never lowered without a note', async t => {
  const copied = (value: string, here: string, replicationFactor: number) => {
    const target = { broker: () => here, replicationFactor, copiesSchemas: false, isTiered: false }
    const { settings, notes } = copiedSettings([{ name: 'min.insync.replicas', value, isOwn: false }], target)
    return `${settings['min.insync.replicas'] ?? 'inherited'}, ${notes.length} notes`
  }
  t.strictSame(
    [copied('2', '1', 3), copied('3', '1', 3), copied('1', '2', 3), copied('2', '1', 1)],
    ['2, 0 notes', '2, 1 notes', 'inherited, 0 notes', 'inherited, 1 notes']
  )
})

test('a session names only changes, and an answer that is throttled confirms nothing', async t => {
  const session = new SourceSession(true)
  const named = (...offsets: number[]) => {
    const wanted = offsets.map((fetchOffset, partition) => ({
      topic: 'a',
      topicId: '',
      partition,
      fetchOffset,
      currentLeaderEpoch: 0,
      partitionMaxBytes: 1
    }))
    const { topics, forgottenTopicsData, sessionEpoch } = session.fieldsFor(
      new Map(wanted.map(each => [keyOf('a', each.partition), each]))
    )
    return [sessionEpoch, topics?.[0]?.partitions?.length ?? 0, forgottenTopicsData?.[0]?.partitions?.length ?? 0]
  }
  const answered = (sessionId: number, throttleTimeMs: number, ...indexes: number[]) => {
    const responses = [{ topic: 'a', partitions: indexes.map(partitionIndex => ({ partitionIndex, errorCode: 0 })) }]
    return session.answersIn({ sessionId, throttleTimeMs, responses } as Parameters<SourceSession['answersIn']>[0]).size
  }
  t.strictSame([named(0, 0), answered(7, 0, 0, 1)], [[0, 2, 0], 2])
  t.strictSame([named(5, 0), answered(7, 0)], [[1, 1, 0], 2])
  t.strictSame([named(5), answered(7, 100)], [[2, 0, 1], 0])
  t.strictSame([answered(0, 100), named(5)], [0, [0, 1, 0]])
})

/** One word for each offset: `key=value`, `key` for a tombstone, or `_` for none. What follows ` > ` is the log after its first read. */
function sideOf(text: string): Side {
  const states = text.split(' > ').map(each => each.split(' '))
  let words = states[0]!
  return {
    bounds: async () => [0, words.length],
    async *batches(from, upto) {
      for (let baseOffset = from; baseOffset < upto; baseOffset++) {
        const [key = null, value = null] = words[baseOffset]!.split('=').map(each => Buffer.from(each))
        if (words[baseOffset] !== '_') yield buildBatch({ baseOffset, records: [{ timestamp: 1, key, value }] })
      }
      words = states.at(-1)!
    }
  }
}

const BEHIND = { name: '', hasCaughtUp: () => false, hasExpired: async () => false }

test('a transaction that is open only here is a difference', async t => {
  const pair = { ...BEHIND, compacts: true, here: sideOf('a=1'), there: sideOf('a=1 _ b=1'), hasCaughtUp: () => true }
  t.match((await compareRecords(pair, true)).differences.join(), /transaction at offset 1 is open only here/)
})

for (const [here, there, compacts, expected] of [
  ['a=1 b=2', 'a=1 b=2 c=3', false, ''],
  ['a=1 b=9', 'a=1 b=2', false, 'the record at offset 1 is not the same'],
  ['_ _ a=3', 'a=1 a=2 a=3', false, '2 records from offset 0 on are missing here'],
  ['_ a=2 a=3', 'a=1 _ a=3', true, ''],
  ['a=1 b=1', '_ b=1 a=2', true, ''],
  ['a=1 a b=1', '_ _ b=1', true, ''],
  ['a=1 b=1 > a=1 b=1 a', '_ b=1 _', true, ''],
  ['a=1 b=1 > _ b=1 _', '_ b=1 _', true, ''],
  ['a=1 a', 'a=1 _ > _ _', true, ''],
  ['a=1 a', 'a=1 _', true, 'the record at offset 1 is only here'],
  ['a=1 _', 'a=1 a', true, 'the record at offset 1 is missing here'],
  ['a=1 _ a=2', 'a=1 a a=2', true, ''],
  ['a=1 _ b=1', '_ _ b=1', true, 'the record at offset 0 is only here'],
  ['a=1 _ b=1', '_ a b=1', true, 'the record at offset 0 is only here']
] as const) {
  test(`${here} beside a source with ${there}`, async t => {
    const { differences } = await compareRecords(
      { ...BEHIND, compacts, here: sideOf(here), there: sideOf(there) },
      false
    )
    t.equal(differences.join(), expected)
  })
}

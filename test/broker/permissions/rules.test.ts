// The authorizer, with its index and its cache, compared with a model that examines every ACL for every question.

import { BlockList } from 'node:net'
import * as fc from 'fast-check'
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import { systemRandom } from '../../../broker/runtime/clock.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import type { Requester } from '../../../broker/security/acls/acl-index.ts'
import { Authorizer } from '../../../broker/security/acls/authorizer.ts'
import { DecisionCache } from '../../../broker/security/acls/decision-cache.ts'
import { judge, policyOf } from '../../../broker/security/acls/rules.ts'
import {
  type Acl,
  AclOperation,
  AclPattern,
  AclPermission,
  AclResource,
  CLUSTER_NAME,
  OPERATIONS_OF,
  type Operation
} from '../../../protocol/acls.ts'
import { type AddressRange, addressOf, rangeOf } from '../../../protocol/address-ranges.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { METADATA_VERSION } from '../../../replication/controller/features/features.ts'
import { MetadataDelta } from '../../../replication/metadata/delta.ts'
import { MetadataImage } from '../../../replication/metadata/image.ts'
import { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { recordAt } from '../../../replication/metadata/records.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'
import { AUTHORIZER, aclOf, DENY } from './users.ts'

const ALICE = { principal: 'User:alice', clientHost: '10.0.0.1' }
const ROOT = { principal: 'User:CN=root,O=x', clientHost: '10.0.0.1' }
const SUPER_USERS = `User:admin; ${ROOT.principal};`
const CALLERS = [ALICE, ROOT, { ...ALICE, clientHost: '::1' }, { principal: 'User:bob', clientHost: '10.0.1.1' }]
/** For each host of an ACL, the addresses of the callers that it matches. */
const HOSTS: Record<string, string[]> = {
  '*': ['10.0.0.1', '10.0.1.1', '::1'],
  '10.0.0.1': ['10.0.0.1'],
  '10.0.1.7/24': ['10.0.1.1'],
  '0.0.0.0/0': ['10.0.0.1', '10.0.1.1'],
  '0:0:0:0:0:0:0:1': ['::1'],
  '::/0': ['::1'],
  localhost: []
}
const PATTERNS = ['*', 'a', 'ab', 'abc', 'b']
const NAMES = ['z', ...PATTERNS, ...PATTERNS.map(each => `${each}z`)]
const IMPLIED_BY: Partial<Record<Operation, Operation[]>> = {
  DESCRIBE: ['READ', 'WRITE', 'DELETE', 'ALTER'],
  DESCRIBE_CONFIGS: ['ALTER_CONFIGS']
}

function model(acls: readonly Acl[], isOpen: boolean, caller: Requester, operation: Operation, name: string): boolean {
  if (caller === ROOT) return true
  const ofTopic = acls
    .filter(each => each.resourceType === AclResource.TOPIC)
    .filter(each =>
      each.patternType === AclPattern.PREFIXED
        ? name.startsWith(each.resourceName)
        : [name, '*'].includes(each.resourceName)
    )
  if (ofTopic.length === 0) return isOpen
  const own = ofTopic.filter(
    each => [caller.principal, 'User:*'].includes(each.principal) && HOSTS[each.host]?.includes(caller.clientHost)
  )
  const has = (permission: number, names: (Operation | 'ALL')[]): boolean =>
    own.some(each => each.permissionType === permission && names.some(one => AclOperation[one] === each.operation))
  return (
    !has(AclPermission.DENY, ['ALL', operation]) &&
    has(AclPermission.ALLOW, ['ALL', operation, ...(IMPLIED_BY[operation] ?? [])])
  )
}

function authorizerOf(isOpen: boolean) {
  const settings = { ...AUTHORIZER, 'super.users': SUPER_USERS, 'allow.everyone.if.no.acl.found': isOpen }
  const { config } = loadConfig({ set: Object.entries(settings).map(each => each.join('=')) })
  const cache = new MetadataCache(new MetadataImage(), 0, new MetadataDelta())
  const clock = new RealTurnsClock()
  const lines: object[] = []
  const logger = createLogger({ level: 'info', to: { write: line => lines.push(JSON.parse(line)) } })
  return { authorizer: new Authorizer({ config, metadata: cache, logger, clock }), cache, clock, lines }
}

const anyAcl = fc.record({
  resourceType: fc.constantFrom(AclResource.TOPIC, AclResource.TOPIC, AclResource.GROUP),
  resourceName: fc.constantFrom(...PATTERNS),
  patternType: fc.constantFrom(AclPattern.LITERAL, AclPattern.PREFIXED),
  principal: fc.constantFrom('User:alice', 'User:bob', 'User:*', 'Group:*'),
  host: fc.oneof(fc.constant('*'), fc.constantFrom(...Object.keys(HOSTS))),
  operation: fc.oneof(
    fc.constant(AclOperation.ALL),
    fc.integer({ min: AclOperation.READ, max: AclOperation.ALTER_CONFIGS })
  ),
  permissionType: fc.constantFrom(AclPermission.ALLOW, AclPermission.DENY)
})
const anyChange = fc.record({ added: fc.array(anyAcl), removed: fc.nat(8), isSnapshot: fc.boolean() })

function agrees(authorizer: Authorizer, acls: readonly Acl[], isOpen: boolean): boolean {
  const policy = policyOf(acls, SUPER_USERS, isOpen)
  return CALLERS.every(caller =>
    OPERATIONS_OF.TOPIC.every(operation => {
      const expected = NAMES.map(name => model(acls, isOpen, caller, operation, name))
      return (
        NAMES.every((name, at) => authorizer.wouldAllow(caller, operation, 'TOPIC', name) === expected[at]) &&
        NAMES.every((name, at) => judge(policy, caller, operation, 'TOPIC', name).isAllowed === expected[at]) &&
        authorizer.allowsSome(caller, operation, 'TOPIC') === expected.includes(true)
      )
    })
  )
}

test('the authorizer agrees with a simple model, whether ACL changes arrive as records or as a snapshot', async () => {
  await fc.assert(
    fc.property(fc.boolean(), fc.array(anyChange, { maxLength: 6 }), (isOpen, changes) => {
      const { authorizer, cache } = authorizerOf(isOpen)
      return changes.every(({ added, removed, isSnapshot }) => {
        const records = [
          ...[...cache.image.acls.keys()]
            .slice(0, removed)
            .map(id => recordAt(METADATA_VERSION, 'RemoveAccessControlEntryRecord', { id })),
          ...added.map(acl =>
            recordAt(METADATA_VERSION, 'AccessControlEntryRecord', { ...acl, id: systemRandom.uuid() })
          )
        ]
        const next = cache.image.copy()
        for (const record of records) next.apply(record)
        if (isSnapshot) cache.replace(next, 0)
        else cache.commit(records, 0)
        authorizer.loaded()
        return agrees(authorizer, [...next.acls.values()], isOpen)
      })
    })
  )
})

test('an authorization result names the deciding ACL', async t => {
  const acls = [aclOf('ALL TOPIC'), aclOf('WRITE TOPIC', 'a', DENY)]
  const policy = policyOf(acls, '', false)
  t.strictSame(judge(policy, ALICE, 'READ', 'TOPIC', 'a'), { isAllowed: true, reason: 'allowed-by-acl', acl: acls[0] })
  t.strictSame(judge(policy, ALICE, 'WRITE', 'TOPIC', 'a'), { isAllowed: false, reason: 'denied-by-acl', acl: acls[1] })
})

test("IP address ranges in ACLs match the same addresses as Node's BlockList", async () => {
  const families = [
    ['ipv4', fc.ipV4(), 32],
    ['ipv6', fc.ipV6().filter(each => !/ffff/.test(each)), 128]
  ] as const
  for (const [family, anyAddress, bits] of families) {
    const property = fc.property(
      anyAddress,
      anyAddress,
      fc.oneof(fc.nat(3), fc.nat(bits)),
      (network, other, length) => {
        const list = new BlockList()
        list.addSubnet(network, length, family)
        const { first, last } = rangeOf(`${network}/${length}`) as AddressRange
        const isInside = (address: bigint | null): boolean => address !== null && address >= first && address <= last
        return [network, other].every(each => isInside(addressOf(each)) === list.check(each, family))
      }
    )
    await fc.assert(property, { numRuns: 500 })
  }
})

test('different notations of an IP address are equal, and malformed address ranges are refused', async t => {
  t.equal(addressOf('::ffff:10.0.0.1'), 0x0a000001n)
  t.equal(addressOf('FE80:0:0:0:0:0:0:000A'), addressOf('fe80::a%eth0'))
  const invalid = [
    '',
    '/',
    '10.0.0/8',
    '10.0.0.256',
    '10.0.0.0/33',
    '10.0.0.0/',
    '10.0.0.0/8/8',
    '::/129',
    '1::2::3',
    '::1]:80#[',
    '::ffff:10.0.0.0/8'
  ]
  t.strictSame(
    invalid.filter(each => rangeOf(each) !== null),
    []
  )
})

test('before the ACLs are loaded, only super users have permissions, and a log line says what to do', async t => {
  const { authorizer, lines } = authorizerOf(true)
  const mayVote = (caller: Requester): boolean => authorizer.allows(caller, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)
  t.strictSame([ROOT, ALICE, ALICE].map(mayVote), [true, false, false])
  t.notOk(authorizer.allowsSome(ALICE, 'WRITE', 'TOPIC'))
  shows(t, lines, [{ msg: 'access-denied-at-start', advice: /User:alice .* super\.users/ }])
  t.equal(lines.length, 1)
  authorizer.loaded()
  t.ok(mayVote(ALICE))
})

test('every denial is counted, and similar denials are logged once a minute', async t => {
  const { authorizer, lines, clock } = authorizerOf(false)
  authorizer.loaded()
  authorizer.wouldAllow(ALICE, 'DESCRIBE', 'TOPIC', 'listed')
  for (const name of NAMES) authorizer.allows(ALICE, 'READ', 'TOPIC', name, 'Fetch')
  clock.advance(60_000)
  authorizer.allows(ALICE, 'READ', 'TOPIC', 'later', 'Fetch')
  t.equal(authorizer.denials, NAMES.length + 1)
  shows(t, lines, [{ msg: 'access-denied', ...ALICE, api: 'Fetch', resourceName: 'z' }, { resourceName: 'later' }])
})

test('the authorizer caches the results of checks, and clears the cache when it is full', async t => {
  const policy = policyOf([], '', false)
  const CACHE_BYTES_MAX = 1024 * 1024
  const cache = new DecisionCache(policy, new MemoryLimit(() => CACHE_BYTES_MAX))
  cache.allowedOperations(ALICE, 'TOPIC', 'a')
  policy.acls.set('id', aclOf('ALL TOPIC'))
  t.equal(cache.allowedOperations(ALICE, 'TOPIC', 'a'), 0)
  for (let count = 0; count < CACHE_BYTES_MAX / 2000; count++)
    cache.allowedOperations(ALICE, 'GROUP', String(count).padEnd(1000))
  t.not(cache.allowedOperations(ALICE, 'TOPIC', 'a'), 0)
})

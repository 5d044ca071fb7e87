// For each rule of `moldau cluster can-roll-back`, the releases to which it applies.

import { test } from 'tap'
import { loadConfig } from '../../../../broker/config/config.ts'
import { RELEASES, type Release } from '../../../../broker/features/rollback/releases.ts'
import { type RollbackFacts, rollbackFindings } from '../../../../broker/features/rollback/rules.ts'
import { stagedName } from '../../../../protocol/calls/replacement.ts'
import { ResourceType, TRANSACTION_STATE } from '../../../../protocol/constants.ts'
import { MIRROR_STATE, STORE_STATE, UNDELETE_STATE } from '../../../../replication/metadata/feature-state.ts'
import { MetadataImage } from '../../../../replication/metadata/image.ts'
import { MIN_ISR, minIsrMark } from '../../../../replication/metadata/min-isr.ts'
import { OF_MIRRORS, promotedResource } from '../../../../replication/metadata/mirror-state.ts'
import { type MetadataRecord, recordAt } from '../../../../replication/metadata/records.ts'
import { LOWERED_MIN_ISR, RECOVERY, RECOVERY_OFFSET } from '../../../../replication/metadata/recovery-state.ts'
import { PAUSED_READS, PAUSED_WRITES } from '../../../../replication/metadata/replacements.ts'

const ID = `${'A'.repeat(21)}w`
const ORDINARY = {
  config: loadConfig({}).config,
  clusterId: 'ours',
  kraftVersion: 0,
  queues: [],
  pagedQueues: [],
  idleGroups: 0,
  awaitsSnapshot: false
}

const topic = (name = 'orders') => recordAt(30, 'TopicRecord', { name, topicId: ID })
const entry = (resourceType: number, resourceName: string, name: string, value: unknown) =>
  recordAt(30, 'ConfigRecord', { resourceType, resourceName, name, value: JSON.stringify(value) })
const mirror = (more: object = {}) =>
  entry(MIRROR_STATE.resourceType, OF_MIRRORS, 'old', { name: 'old', promotedMs: -1, settings: {}, ...more })

/** The level of the matching finding for 0.1.0 to 0.4.0. */
function levelsOf(text: RegExp, records: readonly MetadataRecord[], more: Partial<RollbackFacts> = {}): string {
  const image = new MetadataImage()
  for (const record of records) image.apply(record)
  const findings = RELEASES.slice(0, 4).map(target => rollbackFindings({ ...ORDINARY, image, ...more }, target))
  return findings.map(all => all.find(each => text.test(each.text))?.level ?? '-').join(' ')
}

test('an ordinary cluster gets only the note about shutting down', async t => {
  t.equal(levelsOf(/^(?!each node must shut down)/, [topic()]), '- - - -')
})

test('a cluster that relies on the default replication is told what to set', async t => {
  const brokers = (count: number) =>
    Array.from({ length: count }, (_, brokerId) =>
      recordAt(30, 'RegisterBrokerRecord', { brokerId, features: [minIsrMark(0)] })
    )
  const { config } = loadConfig({ set: ['default.replication.factor=3'] })
  const minIsr = entry(ResourceType.BROKER, '', MIN_ISR, 2)
  t.equal(levelsOf(/one replica/, brokers(1)), '- - - -')
  t.equal(levelsOf(/one replica/, brokers(2)), 'note note note note')
  t.equal(levelsOf(/one replica/, brokers(3), { config }), 'note note note note')
  t.equal(levelsOf(/one replica/, [...brokers(3), minIsr], { config }), '- - - -')
})

test('earlier releases do not find the data of a settings file that names no directory', async t => {
  const levelsWith = (text: string): string =>
    levelsOf(/names no directory/, [], { config: loadConfig({ file: { path: 'server.properties', text } }).config })
  t.equal(levelsWith('node.id=1'), 'blocker blocker blocker blocker')
  t.equal(levelsWith('log.dirs=./moldau-data'), '- - - -')
})

test('what 0.1.0 and 0.2.0 lack', async t => {
  const { config } = loadConfig({ set: ['log.dirs=a,b'] })
  const tiered = entry(ResourceType.TOPIC, 'orders', 'remote.storage.enable', true)
  t.equal(levelsOf(/transactions/, [topic(TRANSACTION_STATE)]), 'blocker - - -')
  t.equal(levelsOf(/several log directories/, [], { config }), 'blocker - - -')
  t.equal(levelsOf(/kraft.version/, [], { kraftVersion: 1 }), 'blocker - - -')
  t.equal(levelsOf(/is tiered/, [topic(), tiered]), 'blocker blocker - -')
  t.equal(levelsOf(/cluster id/, [], { clusterId: 'a+b' }), 'blocker blocker - -')
  t.equal(levelsOf(/schemas/, [topic('_schemas')]), 'note note - -')
})

test('0.3.0 keeps a mirror, unless it is reversed or partly promoted', async t => {
  const settings = { isReverse: true }
  const promoted = entry(MIRROR_STATE.resourceType, promotedResource('old'), 'orders', {})
  t.equal(levelsOf(/mirror old/, [mirror()]), 'blocker blocker note -')
  t.equal(levelsOf(/reversed mirror/, [mirror({ settings })]), 'blocker blocker blocker -')
  t.equal(levelsOf(/partly promoted/, [mirror(), promoted]), 'blocker blocker blocker -')
  t.equal(levelsOf(/mirror old/, [mirror({ settings, promotedMs: 1 }), promoted]), 'blocker blocker note -')
})

test('no release applies a delivery limit beyond the bounds of Kafka', async t => {
  const levelWith = (limit: number, ...set: string[]): string => {
    const image = new MetadataImage()
    image.apply(entry(ResourceType.GROUP, 'mail', 'share.delivery.count.limit', limit))
    const findings = rollbackFindings({ ...ORDINARY, image, config: loadConfig({ set }).config }, '0.7.0')
    return findings.find(each => each.text.includes('delivery.count.limit'))?.level ?? '-'
  }
  t.equal([1, 2, 10, 11].map(limit => levelWith(limit)).join(' '), 'blocker - - blocker')
  t.equal(levelWith(25, 'group.share.max.delivery.count.limit=25'), '-')
  t.equal(levelWith(5, 'group.share.max.delivery.count.limit=26'), 'blocker')
  t.equal(levelWith(5, 'group.share.min.delivery.count.limit=1'), 'blocker')
})

test('every release deletes idle offsets', async t => {
  const facts = { ...ORDINARY, image: new MetadataImage(), idleGroups: 1 }
  for (const target of RELEASES) t.ok(rollbackFindings(facts, target).some(each => /seven days/.test(each.text)))
})

test('an undelete must be finished, and in a snapshot', async t => {
  const paused = [PAUSED_READS, PAUSED_WRITES].map(kind => [
    topic(),
    entry(UNDELETE_STATE.resourceType, kind, ID, 'token')
  ])
  for (const records of [[topic(stagedName('orders'))], ...paused])
    t.equal(levelsOf(/unfinished undelete/, records), 'blocker blocker blocker blocker')
  t.equal(levelsOf(/no metadata snapshot/, [], { awaitsSnapshot: true }), 'blocker blocker blocker -')
})

test('a quorum recovery blocks a rollback until min.insync.replicas is restored', async t => {
  const recovered = [topic(), entry(STORE_STATE.resourceType, RECOVERY, RECOVERY_OFFSET, 1000)]
  const lowered = entry(STORE_STATE.resourceType, LOWERED_MIN_ISR, ID, { setting: null, from: 2, to: 1 })
  t.equal(levelsOf(/lost majority/, recovered), 'note note note note')
  t.equal(levelsOf(/min.insync.replicas/, recovered), '- - - -')
  t.equal(levelsOf(/min.insync.replicas/, [...recovered, lowered]), 'blocker blocker blocker blocker')
})

test('0.5.0 forgets postponements and selective redrives, and 0.6.0 does not', async t => {
  const textsOf = (target: Release, ...queues: string[]): string =>
    rollbackFindings({ ...ORDINARY, image: new MetadataImage(), queues }, target)
      .map(each => `${each.level}: ${each.text}`)
      .join('\n')
  t.match(textsOf('0.5.0', 'mail'), /^note: .* postponed .*\nnote: .* retention .*$/)
  t.match(textsOf('0.5.0', 'shop.redrive'), /^note: .* --filter or --id$/)
  t.equal(textsOf('0.5.0'), '')
  t.equal(textsOf('0.6.0', 'mail', 'shop.redrive'), '')
})

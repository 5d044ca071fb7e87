// What each rule of `moldau cluster can-roll-back` finds.

import { test } from 'tap'
import { loadConfig } from '../../../../broker/config/config.ts'
import { type RollbackFacts, rollbackFindings } from '../../../../broker/features/rollback/rules.ts'
import { ADDED_SETTINGS } from '../../../../broker/features/rollback/settings.ts'
import { ResourceType } from '../../../../protocol/constants.ts'
import { STORE_STATE } from '../../../../replication/metadata/feature-state.ts'
import { MetadataImage } from '../../../../replication/metadata/image.ts'
import { type MetadataRecord, recordAt } from '../../../../replication/metadata/records.ts'

const ORDINARY = { config: loadConfig({}).config, kraftVersion: 1 }

const entry = (resourceType: number, resourceName: string, name: string, value: unknown) =>
  recordAt(30, 'ConfigRecord', { resourceType, resourceName, name, value: JSON.stringify(value) })
const startedWith = (...set: string[]) => ({ config: loadConfig({ set }).config })

/** The level of the first matching finding. */
function levelOf(text: RegExp, records: readonly MetadataRecord[], more: Partial<RollbackFacts> = {}): string {
  const image = new MetadataImage()
  for (const record of records) image.apply(record)
  return rollbackFindings({ ...ORDINARY, image, ...more }).find(each => text.test(each.text))?.level ?? '-'
}

test('an ordinary cluster has no findings', async t => {
  t.equal(levelOf(/./, [recordAt(30, 'TopicRecord', { name: 'orders', topicId: `${'A'.repeat(21)}w` })]), '-')
})

test('a higher feature level and an unfinished restore are blockers, and backups get a note', async t => {
  t.equal(levelOf(/kraft.version/, [], { kraftVersion: 2 }), 'blocker')
  t.equal(levelOf(/restore is unfinished/, [entry(STORE_STATE.resourceType, 'cluster', 'restore', {})]), 'blocker')
  t.equal(levelOf(/backup snapshot/, [], startedWith('moldau.remote.store=s3://bucket')), 'note')
})

test('an added setting is a blocker, in the metadata and at the start of a node', async t => {
  const added = ['topic retention.ms', 'broker num.partitions'] as const
  for (const each of added) ADDED_SETTINGS.add(each)
  t.teardown(() => {
    for (const each of added) ADDED_SETTINGS.delete(each)
  })
  t.equal(levelOf(/topic orders sets/, [entry(ResourceType.TOPIC, 'orders', 'retention.ms', 1)]), 'blocker')
  t.equal(levelOf(/topic orders sets/, [entry(ResourceType.TOPIC, 'orders', 'retention.bytes', 1)]), '-')
  t.equal(levelOf(/started with num.partitions/, [], startedWith('num.partitions=2')), 'blocker')
})

// The nodes of a cluster of Apache Kafka are replaced one by one with moldau, and back, under an exactly-once load. No
// record may be lost or doubled. `--check NAME` runs one variant.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { whyNoDisks } from '../../frame/disks.ts'
import type { Suite } from '../../frame/suite.ts'
import { noTools } from '../../java/tools.ts'
import { MixedCluster, type Setup, seconds } from './cluster.ts'
import { byRoles, combinedRequests, cutLinks, inAndBack, kills, newBrokers, powerLosses, type Scene } from './scenes.ts'

interface Variant extends Setup {
  readonly scene: Scene
}

const BOTH = 'broker,controller'
const NEWEST: Variant = { kafkaVersion: '4.4.0', roles: [BOTH, BOTH, BOTH], directories: ['a'], scene: inAndBack }
const SEPARATE = { ...NEWEST, roles: ['controller', 'controller', 'controller', 'broker', 'broker'] }
const SECURED = { isSecured: true, hasDynamicVoters: true, directories: ['a', 'b'] }
/** A member of a group that sends one heartbeat in each step must keep its session. */
const LONG_SESSIONS = Object.fromEntries(
  ['consumer', 'share', 'streams'].flatMap(type => [
    [`group.${type}.session.timeout.ms`, '600000'],
    [`group.${type}.max.session.timeout.ms`, '600000']
  ])
)
const GROUPS = { groupProtocol: 'consumer', hasShareConsumer: true, hasGroups: true, settings: LONG_SESSIONS } as const

/** No name is a part of another, because `--check` selects by a part of the name. */
const VARIANTS: Record<string, Variant> = {
  'Kafka 4.4': NEWEST,
  'Kafka 4.3': { ...NEWEST, ...GROUPS, kafkaVersion: '4.3.1' },
  'Kafka 4.2': { ...NEWEST, ...GROUPS, kafkaVersion: '4.2.0', hasDynamicVoters: true },
  'Kafka 4.1': {
    ...NEWEST,
    kafkaVersion: '4.1.1',
    format: ['--feature', 'share.version=1'],
    groupProtocol: 'consumer',
    hasShareConsumer: true
  },
  'Kafka 4.0': { ...NEWEST, kafkaVersion: '4.0.0', groupProtocol: 'consumer' },
  'Kafka 3.9': { ...NEWEST, kafkaVersion: '3.9.1' },
  'metadata.version 3.3': { ...NEWEST, kafkaVersion: '3.9.1', format: ['--release-version', '3.3'] },
  'TLS with 4.4': { ...NEWEST, ...SECURED },
  'TLS with 3.9': { ...NEWEST, ...SECURED, kafkaVersion: '3.9.1' },
  groups: { ...NEWEST, ...GROUPS },
  'combined requests': { ...NEWEST, scene: combinedRequests },
  'kill -9': { ...NEWEST, kafkaVersion: '3.9.1', scene: kills },
  'cut links': { ...NEWEST, hasLinks: true, scene: cutLinks },
  'power loss': { ...NEWEST, hasDisks: true, scene: powerLosses },
  'slow disks': { ...NEWEST, hasDisks: true, hasSlowSyncs: true, scene: powerLosses },
  'controllers first': { ...SEPARATE, scene: byRoles('controller', 'broker') },
  'brokers first': {
    ...SEPARATE,
    format: ['--release-version', '3.7'],
    directories: ['a', 'b'],
    scene: byRoles('broker', 'controller')
  },
  'new brokers': {
    ...NEWEST,
    roles: ['controller', 'broker', 'broker', 'broker', 'broker'],
    spares: [4, 5],
    scene: newBrokers
  }
}

export const MIXED_VARIANT_NAMES: readonly string[] = Object.keys(VARIANTS)

export const mixed: Suite = {
  name: 'mixed',
  settings: {},
  async run({ tools, kind, scratch, fast }, checks) {
    if (tools === undefined) return checks.skip('all', noTools)
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own nodes')
    for (const [name, variant] of Object.entries(VARIANTS).slice(0, fast ? 1 : undefined)) {
      const obstacle = variant.hasDisks && checks.wants(name) ? whyNoDisks() : null
      const cluster = new MixedCluster(tools, join(scratch, name.replace(/\W+/g, '-')), variant)
      if (obstacle !== null) checks.skip(name, obstacle)
      else await checks.check(name, () => play(name, cluster, variant.scene), { limitMs: 900_000 })
      await cluster.close()
    }
  }
}

async function play(name: string, cluster: MixedCluster, scene: Scene): Promise<void> {
  await cluster.start()
  await scene(cluster)
  const records = await cluster.load.finish()
  cluster.nodes.checkRunning()
  assert.ok(records > 0)
  const { producer, copy } = cluster.longestMs
  console.log(
    `# ${name}: ${records} records, 0 lost, 0 doubled; longest silence ${seconds(producer)}, of the copy ${seconds(copy)}; ` +
      `active controller while mixed: ${[...cluster.mixedControllers].join(' and ')}`
  )
}

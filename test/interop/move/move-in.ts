// Apache Kafka formats and fills the directories of a cluster, and then moldau and Apache Kafka run it in turns. In
// each turn, the broker must find the records, groups, settings, users, ACLs and quotas of the earlier turns, and moves
// a replica between directories.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import type { Tools } from '../../../scripts/kafka/tools.ts'
import { type Suite, type Target, until } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'
import { move, prove } from './move.ts'
import { MovedGroups } from './move-groups.ts'
import { type Layout, MovedNodes } from './move-nodes.ts'
import { MovedTransactions } from './move-transactions.ts'

const BOTH = 'broker,controller'
const SINGLE: Layout = { kafkaVersion: '4.4.0', roles: [BOTH], directories: ['a'] }
const LAYOUTS: Record<string, Layout> = {
  'several directories': { ...SINGLE, directories: ['a', 'b'], metadataDirectory: 'm' },
  '--standalone': { ...SINGLE, format: ['--standalone'] },
  'Kafka 4.3.1': { ...SINGLE, kafkaVersion: '4.3.1', directories: ['a', 'b'], format: ['--standalone'] },
  'metadata.version 4.0': {
    ...SINGLE,
    kafkaVersion: '4.3.1',
    directories: ['a', 'b'],
    format: ['--release-version', '4.0']
  },
  'metadata.version 4.1': { ...SINGLE, format: ['--release-version', '4.1'] },
  'three nodes': { ...SINGLE, roles: [BOTH, BOTH, BOTH], directories: ['a', 'b'] },
  'separate roles': { ...SINGLE, roles: ['controller', 'broker', 'broker'] }
}

export const moveIn: Suite = {
  name: 'move-in',
  settings: {},
  async run(target, checks) {
    const { tools, kind } = target
    if (tools === undefined) return checks.skip('all', noTools)
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
    for (const [name, layout] of Object.entries(LAYOUTS).slice(0, target.fast ? 1 : undefined)) {
      const scratch = join(target.scratch, name.replace(/\W+/g, '-'))
      await checks.check(name, () => moveInAndBack({ ...target, scratch }, tools, layout), { limitMs: 400_000 })
    }
  }
}

function settingsOf({ roles }: Layout): Record<string, string> {
  const replicas = String(roles.filter(each => each.includes('broker')).length)
  return {
    ...move.settings,
    'default.replication.factor': replicas,
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': '1',
    'share.coordinator.state.topic.replication.factor': replicas,
    'share.coordinator.state.topic.min.isr': '1',
    'metadata.log.max.record.bytes.between.snapshots': '4096',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS'
  }
}

async function moveInAndBack(target: Target, tools: Tools, layout: Layout): Promise<void> {
  const nodes = new MovedNodes(tools.program, target.scratch, layout)
  await nodes.configure(settingsOf(layout))
  await nodes.format()
  const { bootstrap } = nodes
  // These checks expect a single broker with all features and the newest versions of requests.
  const hasAll =
    layout.kafkaVersion === SINGLE.kafkaVersion &&
    layout.roles.length === 1 &&
    !layout.format?.includes('--release-version')
  const coordinated = hasAll ? [new MovedGroups(), new MovedTransactions()] : []
  for (const [turn, kind] of (['kafka', 'moldau', 'kafka', 'moldau'] as const).entries()) {
    if (kind === 'moldau') await nodes.checkData()
    try {
      await nodes.start(kind)
      await prove({ ...target, bootstrap }, 100 * turn)
      for (const each of coordinated) await each.continueOn(bootstrap)
      await continueUsers(tools, nodes, turn)
      if (layout.directories.length > 1) await moveReplica(tools, nodes, join(target.scratch, 'plan.json'), turn)
    } finally {
      await nodes.stop()
    }
  }
}

/** Checks the password, the ACL and the quota of the users of earlier turns, and adds one more user. */
async function continueUsers(tools: Tools, nodes: MovedNodes, turn: number): Promise<void> {
  const server = ['--bootstrap-server', nodes.bootstrap]
  const ofUser = (index: number) => [...server, '--entity-type', 'users', '--entity-name', `user-${index}`]
  for (let earlier = 0; earlier < turn; earlier++) {
    assert.match(await tools.ok('kafka-configs', [...ofUser(earlier), '--describe']), /producer_byte_rate=123456/)
    const sasl = { mechanism: 'scram-sha-256', username: `user-${earlier}`, password: 'secret' } as const
    const admin = new Kafka({
      brokers: nodes.brokers.map(each => each.saslAddress),
      sasl,
      logLevel: logLevel.NOTHING
    }).admin()
    await admin.connect()
    assert.deepEqual(await admin.listTopics().finally(() => admin.disconnect()), ['plain'])
  }
  for (const setting of ['SCRAM-SHA-256=[password=secret]', 'producer_byte_rate=123456']) {
    await tools.ok('kafka-configs', [...ofUser(turn), '--alter', '--add-config', setting])
  }
  const acl = ['--allow-principal', `User:user-${turn}`, '--operation', 'Read', '--topic', 'plain']
  await tools.ok('kafka-acls', [...server, '--add', ...acl])
}

/** Gives a partition a replica on every broker, in another directory than in the previous turn. */
async function moveReplica(tools: Tools, nodes: MovedNodes, file: string, turn: number): Promise<void> {
  const server = ['--bootstrap-server', nodes.bootstrap]
  const replicas = nodes.brokers.map(each => each.nodeId)
  const directories = replicas.map(nodeId => nodes.directoriesOf(nodeId)[turn % 2])
  writeFileSync(
    file,
    JSON.stringify({ version: 1, partitions: [{ topic: 'plain', partition: 0, replicas, log_dirs: directories }] })
  )
  const plan = [...server, '--reassignment-json-file', file]
  await tools.ok('kafka-reassign-partitions', [...plan, '--execute', '--replica-alter-log-dirs-throttle', '1000000'])
  await until('the move is complete', 60_000, async () => {
    const output = await tools.ok('kafka-reassign-partitions', [...plan, '--verify'])
    return output.match(/completed successfully/g)?.length === replicas.length || undefined
  })
  const described = await tools.ok('kafka-log-dirs', [...server, '--describe', '--topic-list', 'plain'])
  const { brokers } = JSON.parse(described.slice(described.indexOf('{'))) as {
    brokers: { logDirs: { logDir: string; partitions: unknown[] }[] }[]
  }
  const used = brokers.flatMap(each => each.logDirs).filter(each => each.partitions.length > 0)
  assert.deepEqual(used.map(each => each.logDir).sort(), directories)
}

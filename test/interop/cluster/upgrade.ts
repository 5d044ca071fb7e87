// Upgrades a cluster from the last release to this version, node by node, while clients produce and consume. For a
// while, both versions run together. No acknowledged record is lost or stored twice, transactions work, and a node that
// stops has handed over its partitions. The cluster is then rolled back, and restored from the backup that both versions
// have written. In `upgrade-levels`, it starts at lower feature levels, which are raised before the rollback.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { VERSION } from '../../../broker/version.ts'
import { connect } from '../../../clients/connection.ts'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, type NodeLayout } from '../../../clients/launch/processes/layout.ts'
import { Dice } from '../../../clients/simulate/world/random.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import {
  METADATA_VERSION as HIGHEST_LEVEL,
  initialFeatureRecords,
  TRANSACTION_VERSION,
  upToLevel
} from '../../../replication/controller/features/features.ts'
import { snapshotBatches } from '../../../replication/metadata/batches.ts'
import { checkCopies, checkPartition, groupLag, readPartition } from '../../../scripts/soak/check.ts'
import { Notes, SoakConsumer, SoakProducer, TOPIC } from '../../../scripts/soak/load.ts'
import { BOOTSTRAP_CHECKPOINT } from '../../../storage/catalog/directory/log-directory.ts'
import { CLI, LATE_SYNCS } from '../../harness/processes.ts'
import { eventually } from '../../harness/waiting.ts'
import { missingTool } from '../../missing-tools.ts'
import { NEWEST_RELEASE, programOf, RELEASES } from '../frame/cache.ts'
import { setLevel } from '../frame/cluster-requests.ts'
import { checkHealth } from '../frame/health.ts'
import { expectReusedSequencesReplicated } from '../frame/reused-sequences.ts'
import { Silences } from '../frame/silences.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { noTools } from '../java/tools.ts'
import { expectRestored, moldau, newStore, obstaclesTo } from './rollback.ts'
import { checkTransactionsAfterUpgrade, expectTransactions } from './upgrade-transactions.ts'

const PARTITIONS = 6
const NODE_IDS = [1, 2, 3]
const HEAL_LIMIT_MS = 60_000
/** After each upgraded node, both versions run together for this time. */
const TOGETHER_MS = 2000
const METADATA_VERSION = 'metadata.version'
/** 4.3-IV0. A cluster that is formatted at this level has no transaction.version either. */
const LOWER_LEVEL = 30
const RELEASED = programOf(RELEASES[NEWEST_RELEASE])

export const upgrade = upgradeFrom(HIGHEST_LEVEL, 'upgrade')
export const upgradeLevels = upgradeFrom(LOWER_LEVEL, 'upgrade-levels')

function upgradeFrom(level: number, name: string): Suite {
  return {
    name,
    settings: {},
    async run(target, checks) {
      const { kind, scratch } = target
      if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
      if (!existsSync(RELEASED)) {
        return checks.skip('all', missingTool('releases', '--build compiles them in a clone with its history'))
      }
      // On slow disks, upgraded followers ask for continued fetch sessions.
      const stage = await setUp(scratch, level, target.fast ? [] : LATE_SYNCS)
      try {
        await upgradeUnderLoad(stage, checks, target)
      } finally {
        await Promise.all([stage.released.kill(), stage.current.kill()])
      }
    }
  }
}

interface Stage {
  /** The metadata.version with which the cluster starts. */
  readonly level: number
  readonly layout: readonly NodeLayout[]
  /** The URL of the object store. */
  readonly store: string
  /** There are two clusters with the same nodes, ports and directories. `released` runs the released program, and
   *  `current` runs this one. */
  readonly released: LocalCluster
  readonly current: LocalCluster
  readonly notes: Notes
  readonly silences: Silences
}

async function setUp(directory: string, level: number, nodeOptions: readonly string[]): Promise<Stage> {
  const store = newStore(join(directory, 'store'))
  const set = [`moldau.remote.store=${store}`, 'moldau.remote.backup.interval.ms=5000']
  const layout = await layOutAnywhere({ directory, brokers: NODE_IDS.length, set, withConsole: true })
  if (level < HIGHEST_LEVEL) format(layout, level)
  const notes = new Notes(PARTITIONS)
  const onFailed = (nodeId: number, reason: string): void => {
    notes.wrong.push(`node ${nodeId} ended by itself: ${reason}`)
  }
  return {
    level,
    layout,
    store,
    released: new LocalCluster({ nodes: layout, command: [process.execPath, RELEASED], onFailed }),
    current: new LocalCluster({ nodes: layout, command: [process.execPath, ...nodeOptions, CLI], onFailed }),
    notes,
    silences: new Silences(notes, PARTITIONS)
  }
}

function format(layout: readonly NodeLayout[], level: number): void {
  const batches = [
    ...snapshotBatches(upToLevel(initialFeatureRecords(), level), { epoch: 0, lastContainedLogTimestamp: 0, nowMs: 0 })
  ]
  for (const { directory } of layout) {
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, BOOTSTRAP_CHECKPOINT), Buffer.concat(batches))
  }
}

async function upgradeUnderLoad(stage: Stage, checks: Checks, { fast, tools, scratch }: Target): Promise<void> {
  const { layout, released, current, notes, silences } = stage
  await released.start()
  await createTopic(layout[0]!)
  const random = new Dice('upgrade')
  const producers = [0, 1].map(index => {
    return new SoakProducer({ index, layout, partitions: PARTITIONS, notes, random: random.of(`producer ${index}`) })
  })
  const consumers = [0, 1].map(index => new SoakConsumer(`consumer-${index}`, layout, notes))
  const producing = Promise.all(producers.map(each => each.run()))
  await Promise.all(consumers.map(each => each.start()))
  await everyPartitionWorks(silences)
  const { finalized: before } = await levelsOf(layout[0]!)
  assert.equal(before.get(METADATA_VERSION), stage.level)

  for (const nodeId of NODE_IDS) {
    const isUpgraded = await checks.check(
      `node ${nodeId} is upgraded under load`,
      async () => {
        silences.begin()
        await released.process(nodeId).stop()
        await expectHandedOver(nodeId, [released, current])
        await current.process(nodeId).start()
        await inSync(current)
        await pause(fast ? TOGETHER_MS / 4 : TOGETHER_MS)
        await everyPartitionWorks(silences)
        const longestMs = Math.round(silences.longestMs)
        console.log(`        longest time without an acknowledgement in any partition: ${longestMs} ms`)
        const { finalized } = await levelsOf(layout[nodeId - 1]!)
        assert.deepEqual(finalized, before, 'the new program does not raise feature levels')
        if (nodeId === 1) await expectReusedSequencesReplicated(addressesOf(layout), NODE_IDS)
        await expectTransactions(addressesOf(layout), before.get(TRANSACTION_VERSION) ?? 0, `mixed-${nodeId}`)
      },
      { limitMs: HEAL_LIMIT_MS }
    )
    if (!isUpgraded) return
  }

  // A Java program starts slowly while the cluster is under load, so the fast run uses only kafkajs.
  const java = fast ? undefined : tools
  if (!fast && tools === undefined) checks.skip('Java', noTools)
  if (stage.level < HIGHEST_LEVEL) {
    await checkTransactionsAfterUpgrade(addressesOf(layout), 0, java, checks)
    await checks.check('metadata.version is raised under load, and kept after a restart of each node', () =>
      raiseLevel(stage)
    )
  }
  await checkTransactionsAfterUpgrade(addressesOf(layout), 2, java, checks)
  const httpAddresses = layout.flatMap(({ consolePort }) => (consolePort ? `localhost:${consolePort}` : []))
  await checkHealth({ bootstrap: addressesOf(layout), httpAddresses }, scratch, checks)
  if (!(await rollBack(stage, checks))) return

  await checks.check('no acknowledged record is lost or stored twice, and the group reads everything', async () => {
    for (const each of producers) each.stop()
    await producing
    const isRead = async (): Promise<boolean> => (await groupLag(released, PARTITIONS).catch(() => 1)) === 0
    await eventually(isRead, Boolean, { what: 'the group to finish', limitMs: HEAL_LIMIT_MS, pauseMs: 20 })
    for (const each of consumers) await each.stop()
    await moldau(addressesOf(layout), 'store backup')
    await stopAndCompare(released, stage)
  })
  await checkRestores(stage, scratch, fast, checks)
}

async function raiseLevel({ layout, current }: Stage): Promise<void> {
  const highest = (await levelsOf(layout[0]!)).supported.get(METADATA_VERSION) ?? 0
  await setLevel(addressesOf(layout), METADATA_VERSION, highest)
  for (const nodeId of NODE_IDS) {
    await current.process(nodeId).stop()
    await current.process(nodeId).start()
    await inSync(current)
  }
  for (const node of layout) {
    const { finalized, supported } = await levelsOf(node)
    assert.equal(finalized.get(METADATA_VERSION), supported.get(METADATA_VERSION))
  }
}

async function rollBack({ layout, released, current, silences }: Stage, checks: Checks): Promise<boolean> {
  const bootstrap = addressesOf(layout)
  await checks.check('nothing prevents a rollback', async () =>
    assert.deepEqual(await obstaclesTo(NEWEST_RELEASE, bootstrap), [])
  )
  await checks.check('the snapshots of both versions are complete', () => moldau(bootstrap, 'store verify'))
  for (const nodeId of NODE_IDS) {
    const isRolledBack = await checks.check(`node ${nodeId} is rolled back under load`, async () => {
      if (nodeId === 2) assert.deepEqual(await obstaclesTo(NEWEST_RELEASE, bootstrap), [], 'with mixed versions')
      await current.process(nodeId).stop()
      await expectHandedOver(nodeId, [released, current])
      if (nodeId === 1)
        assert.ok((await obstaclesTo(NEWEST_RELEASE, bootstrap)).some(each => each.text.startsWith('node 1 is')))
      await released.process(nodeId).start()
      await inSync(released)
      await everyPartitionWorks(silences)
    })
    if (!isRolledBack) return false
  }
  return true
}

async function stopAndCompare(running: LocalCluster, { layout, notes }: Stage): Promise<void> {
  const wrong = [...notes.wrong]
  for (let partition = 0; partition < PARTITIONS; partition++) {
    wrong.push(...checkPartition(partition, await readPartition(running, partition), notes))
  }
  await running.stop()
  const directories = layout.map(each => each.directory)
  for (let partition = 0; partition < PARTITIONS; partition++) wrong.push(...checkCopies(directories, partition))
  console.log(`        ${notes.ackedRecords} records acknowledged, ${notes.consumedRecords} consumed`)
  assert.ok(notes.ackedRecords > 0)
  assert.deepEqual(wrong.slice(0, 20), [])
}

async function checkRestores({ store, notes }: Stage, scratch: string, isFast: boolean, checks: Checks): Promise<void> {
  const programs = { [NEWEST_RELEASE]: RELEASED, ...(!isFast && { [VERSION]: CLI }) }
  for (const [version, program] of Object.entries(programs)) {
    await checks.check(`${version} restores every record and the group's offsets from the backup`, () =>
      expectRestored(program, join(scratch, `restored-${version}`), store, notes)
    )
  }
}

/** The controller lets a broker exit only when all others know its successors (decideHeartbeat). So there is nothing
 *  to wait for: a partition that is left behind would have no leader until the broker's session has ended. */
async function expectHandedOver(nodeId: number, clusters: readonly LocalCluster[]): Promise<void> {
  for (const cluster of clusters) {
    for (const place of cluster.places()) {
      const view = await cluster.watch.view(place, HEAL_LIMIT_MS)
      assert.ok(view !== null && view.partitions.length >= PARTITIONS, `node ${place.nodeId} lists the partitions`)
      const leftBehind = view.partitions.filter(({ leaderId }) => leaderId === nodeId || leaderId < 0)
      assert.deepEqual(leftBehind, [], `node ${place.nodeId} knows a running leader of each partition`)
    }
  }
}

async function everyPartitionWorks(silences: Silences): Promise<void> {
  const sinceMs = performance.now()
  await eventually(async () => silences.haveEndedSince(sinceMs), Boolean, {
    what: 'an acknowledgement in every partition',
    limitMs: HEAL_LIMIT_MS,
    pauseMs: 20
  })
}

async function createTopic({ host, port }: NodeLayout): Promise<void> {
  const connection = await connect(host, port)
  const topic = { name: TOPIC, numPartitions: PARTITIONS, replicationFactor: NODE_IDS.length }
  const { topics } = await connection.send(createTopics, 7, { topics: [topic], timeoutMs: 30_000 })
  connection.destroy()
  assert.equal(topics[0]?.errorCode, 0, topics[0]?.errorMessage ?? '')
}

async function inSync(cluster: LocalCluster): Promise<void> {
  const isSo = async (): Promise<boolean> => {
    const view = await cluster.view()
    if (view === null || view.brokers.length < NODE_IDS.length) return false
    return view.partitions.every(each => each.leaderId >= 0 && each.isr.length === each.replicas.length)
  }
  await eventually(isSo, Boolean, { what: 'all copies to be in sync', limitMs: HEAL_LIMIT_MS, pauseMs: 20 })
}

interface Levels {
  readonly finalized: ReadonlyMap<string, number>
  readonly supported: ReadonlyMap<string, number>
}

async function levelsOf({ host, port }: NodeLayout): Promise<Levels> {
  const connection = await connect(host, port)
  const told = await connection.send(apiVersions, 4, { clientSoftwareName: 'upgrade', clientSoftwareVersion: '1' })
  connection.destroy()
  return {
    finalized: new Map(told.finalizedFeatures.map(each => [each.name, each.maxVersionLevel])),
    supported: new Map(told.supportedFeatures.map(each => [each.name, each.maxVersion]))
  }
}

function addressesOf(nodes: readonly NodeLayout[]): string {
  return nodes.map(({ host, port }) => `${host}:${port}`).join(',')
}

function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

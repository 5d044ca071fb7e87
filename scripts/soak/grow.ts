// `npm run grow`: grows a cluster of real processes from one node to three and then five, and shrinks it to three
// again. Meanwhile producers write with acks=all and a group consumes. For each step, prints the longest time that a
// partition went without an acknowledgement. Fails if that time exceeds a second, or if a record is lost, duplicated or
// unread.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { pause } from '../../clients/cluster/pause.ts'
import { until } from '../../clients/launch/processes/cluster.ts'
import { removeTemporaryDirectory } from '../../clients/launch/temporary-directory.ts'
import { Dice } from '../../clients/simulate/world/random.ts'
import { checkCopies, checkPartition, groupLag, readPartition } from './check.ts'
import { GrowingCluster } from './grow-cluster.ts'
import { Notes, SoakConsumer, SoakProducer, TOPIC } from './load.ts'
import { readOptions } from './options.ts'

const PARTITIONS = 12
const COPIES = 3
const NODES = 6
const SILENCE_GOAL_MS = 1000
/** The load goes on for this long after each step, so that late effects of the step are measured too. */
const AFTER_STEP_MS = 2000
const LIMIT_MS = 60_000

const options = { replace: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } } as const
const { values } = readOptions(() => parseArgs({ options }))
if (values.help) {
  console.log(
    'npm run grow -- [--replace]    --replace: at the end, also kills the controller and replaces its machine'
  )
  process.exit(0)
}

const directory = mkdtempSync(join(tmpdir(), 'moldau-grow-'))
const cluster = await GrowingCluster.layOut(directory, NODES)
const { local } = cluster
const notes = new Notes(PARTITIONS)
const lastAckMs = new Map<number, number>()
let longest = { ms: 0, partition: 0, until: new Date() }
notes.onAck = partition => {
  const nowMs = performance.now()
  const ms = Math.round(nowMs - (lastAckMs.get(partition) ?? nowMs))
  if (ms > longest.ms) longest = { ms, partition, until: new Date() }
  lastAckMs.set(partition, nowMs)
}

async function untilAllAcknowledge(): Promise<void> {
  const sinceMs = performance.now()
  const isSo = async (): Promise<boolean> => [...lastAckMs.values()].filter(ms => ms > sinceMs).length === PARTITIONS
  await until(isSo, LIMIT_MS, 'an acknowledgement in every partition')
}

async function step(title: string, act: () => Promise<void>): Promise<void> {
  console.log(title)
  longest.ms = 0
  const beganMs = performance.now()
  await act()
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1)
  await pause(AFTER_STEP_MS)
  await checkMembers(title)
  await untilAllAcknowledge()
  console.log(`  took ${seconds} s; longest silence of a partition: ${longest.ms} ms`)
  if (longest.ms <= SILENCE_GOAL_MS) return
  notes.wrong.push(
    `${title}: partition ${longest.partition} was silent for ${longest.ms} ms until ${longest.until.toISOString()}`
  )
}

/** Checks that exactly the running nodes are voters and have replicas, and that all replicas are in sync. */
async function checkMembers(title: string): Promise<void> {
  const running = local.places().map(({ nodeId }) => nodeId)
  const { voters } = JSON.parse(await cluster.run('quorum describe -o json')) as { voters: { nodeId: number }[] }
  const partitions = (await local.view(LIMIT_MS))?.partitions ?? []
  const found = { voters: voters.map(each => each.nodeId), replicas: partitions.flatMap(each => each.replicas) }
  for (const [name, ids] of Object.entries(found)) {
    const nodes = [...new Set(ids)].sort().join()
    if (nodes !== running.join()) notes.wrong.push(`${title}: the ${name} are on [${nodes}], not on [${running}]`)
  }
  const lacking = partitions.filter(({ isr }) => isr.length !== Math.min(COPIES, running.length))
  if (lacking.length > 0) notes.wrong.push(`${title}: ${lacking.length} partitions lack in-sync replicas`)
}

async function add(nodeIds: readonly number[]): Promise<void> {
  for (const nodeId of nodeIds) {
    await cluster.start(nodeId)
    await cluster.run(`quorum add ${nodeId}`)
  }
  await cluster.run(`cluster balance --replication-factor ${COPIES}`)
}

async function remove(nodeId: number): Promise<void> {
  await cluster.run(`cluster drain ${nodeId}`)
  await cluster.run(`quorum remove ${nodeId}`)
  console.log(`  kill -TERM node ${nodeId}`)
  await local.process(nodeId).stop()
}

async function replace(nodeId: number): Promise<void> {
  console.log(`  kill -KILL node ${nodeId}`)
  await local.process(nodeId).kill()
  await cluster.start(NODES)
  await cluster.run(`cluster replace ${nodeId} ${NODES}`)
}

async function play(): Promise<void> {
  console.log('the first node')
  await cluster.start(1)
  await cluster.run(`topic create ${TOPIC} --partitions ${PARTITIONS} --replicas 1`)
  const load = { layout: local.layout, partitions: PARTITIONS, notes }
  const producers = [0, 1].map(index => new SoakProducer({ ...load, index, random: new Dice(`producer ${index}`) }))
  const consumers = [0, 1].map(index => new SoakConsumer(`consumer-${index}`, local.layout, notes))
  const producing = Promise.all(producers.map(each => each.run()))
  await Promise.all(consumers.map(each => each.start()))
  await untilAllAcknowledge()
  await step('1 node, without a change', async () => {})
  await step('1 -> 3 nodes', () => add([2, 3]))
  await step('3 -> 5 nodes', () => add([4, 5]))
  await step('5 -> 4 nodes, without the first node', () => remove(1))
  await step('4 -> 3 nodes, without the active controller', async () => remove(await cluster.controller()))
  if (values.replace)
    await step('a new machine replaces the killed controller', async () => replace(await cluster.controller()))
  for (const each of producers) each.stop()
  await producing
  await until(async () => (await groupLag(local, PARTITIONS).catch(() => 1)) === 0, LIMIT_MS, 'the group to finish')
  await Promise.all(consumers.map(each => each.stop()))
}

async function checkRecords(): Promise<void> {
  const indexes = [...notes.acked.keys()]
  const findings: string[][] = []
  for (const index of indexes) findings.push(checkPartition(index, await readPartition(local, index), notes))
  const directories = local.layout.filter(({ nodeId }) => local.process(nodeId).isUp).map(each => each.directory)
  await local.stop()
  const wrong = [...findings.flat(), ...indexes.flatMap(index => checkCopies(directories, index))]
  const verdict = wrong.length === 0 ? '0 lost, 0 doubled, all replicas equal' : `${wrong.length} errors`
  console.log(`${notes.ackedRecords} records acknowledged, ${notes.consumedRecords} consumed: ${verdict}`)
  notes.wrong.push(...wrong.slice(0, 20))
}

try {
  await play()
  await checkRecords()
} catch (error) {
  notes.wrong.push((error as Error).message)
  await local.kill()
}
const wrong = [...cluster.failures, ...notes.wrong]
for (const line of wrong) console.log(`WRONG: ${line}`)
if (wrong.length > 0) console.log(`logs and data are in ${directory}`)
else removeTemporaryDirectory(directory)
process.exit(wrong.length === 0 ? 0 : 1)

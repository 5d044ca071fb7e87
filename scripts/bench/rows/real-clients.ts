// Benchmark rows whose load comes from franz-go or from Kafka's Java client. The programs in ../programs/ get the broker's
// address, a topic, and the fetch size of a partition, which is 0 for a producer. They read durations in milliseconds
// from standard input. For each duration, they produce or consume 1 KiB records for that long and print the record
// count.
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { cpuSecondsOf } from '../accounts.ts'
import { Pipe } from '../client/pipe.ts'
import { ClusterAdmin, tearDown } from '../client/preparation.ts'
import { batchOf } from '../client/request.ts'
import { type Command, goProgram, javaProgram } from '../programs/commands.ts'
import { atWorst } from '../subjects/launch.ts'
import { AHEAD, type Outcome, type Row, type Scene, type Stage } from '../workload.ts'
import { fill } from './fetch.ts'
import { in64k } from './produce.ts'

const MIB = 1 << 20
/** Warm-up time for the client to connect and for its JIT compiler to run. */
const CLIENT_WARM_SECONDS = 3

async function setUp(scene: Scene, [program, ...words]: Command, fetchBytes: number): Promise<Stage> {
  const cluster = await ClusterAdmin.open(scene.bootstrap)
  const { name: topic, leaders } = await cluster.createTopic(fetchBytes > 0 ? 1 : 4, scene.configs)
  const leader = await Pipe.open(leaders[0]!)
  if (fetchBytes > 0) await fill(leader, { ...in64k, topic, partition: 0, batch: batchOf(in64k), bytes: 512 * MIB })
  const child = spawn(program, [...words, scene.bootstrap, topic, String(fetchBytes)], {
    stdio: ['pipe', 'pipe', 'inherit']
  })
  atWorst(() => child.kill('SIGKILL'))
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const measure = async (wantedSeconds: number): Promise<Outcome> => {
    const [beganMs, cpuBefore] = [performance.now(), cpuSecondsOf(child.pid as number)]
    child.stdin.write(`${Math.round(wantedSeconds * 1000)}\n`)
    const records = Number((await lines.next()).value)
    if (!(records > 0)) throw new Error('the client has failed')
    const seconds = (performance.now() - beganMs) / 1000
    const extra = { clientCores: (cpuSecondsOf(child.pid as number) - cpuBefore) / seconds }
    return {
      seconds,
      records,
      requests: Number.NaN,
      bytes: records * 1024,
      wireBytes: Number.NaN,
      latency: null,
      extra
    }
  }
  await measure(CLIENT_WARM_SECONDS)
  return {
    measure,
    close() {
      child.kill('SIGKILL')
      return tearDown(cluster, [leader], [topic])
    }
  }
}

const CLIENTS = [
  { name: 'franz', label: 'franz-go', command: () => goProgram('.') },
  { name: 'java', label: 'Java client', command: () => javaProgram('JavaLoad.java') }
]
const LOADS = [
  { name: 'produce', label: 'idempotent producer with large batches, 4 partitions', fetchBytes: 0 },
  { name: 'fetch-1m', label: 'reads 512 MiB from the page cache, 1 MiB a partition', fetchBytes: MIB },
  { name: 'fetch-10m', label: 'reads 512 MiB from the page cache, 10 MiB a partition', fetchBytes: 10 * MIB }
]

export const REAL_CLIENTS: readonly Row[] = CLIENTS.flatMap(client =>
  LOADS.map(load => ({
    name: `${client.name}-${load.name}`,
    group: 'clients',
    what: `${client.label}: ${load.label}`,
    durability: 'page-cache',
    unit: 'bytes',
    goal: { label: `${client.label}: ${load.label}`, ...AHEAD },
    setUp: async (scene: Scene) => setUp(scene, await client.command(), load.fetchBytes)
  }))
)

// Measures one client in one row: prepares a topic, and runs a process with a time limit.
import { dirname, join } from 'node:path'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { Program } from '../../program.ts'
import { ClusterAdmin } from '../client/preparation.ts'
import type { Client } from '../node-clients/library.ts'
import { atWorst } from '../subjects/launch.ts'
import type { Cluster } from './cluster.ts'
import type { Task } from './program.ts'
import { type Row, sendsOf } from './rows.ts'

async function fill(address: string, topic: string, records: number): Promise<void> {
  const remote = await Remote.connect({ addresses: parseAddresses(address, 'the near listener') })
  try {
    const writer = await RecordWriter.open(remote)
    for (const send of sendsOf(records)) {
      for (const { key, value } of send) await writer.write({ topic, key: Buffer.from(key), value: Buffer.from(value) })
      await writer.flush()
    }
  } finally {
    remote.close()
  }
}

async function topicFor({ near, partitions, brokers }: Cluster, { kind, load }: Row): Promise<string> {
  const admin = await ClusterAdmin.open(near)
  const { name } = await admin.createTopic(partitions, {}, Math.min(3, brokers)).finally(() => admin.close())
  if (load !== 'busy' && !['send', 'add', 'produce'].includes(kind)) await fill(near, name, load)
  return name
}

/** Undefined for the rows of libraries. */
function commandOf({ kind }: Row, topic: string): string[] | undefined {
  if (kind === 'produce') return ['produce', topic]
  if (kind === 'consume') return ['consume', topic, '--exit', '--format', '%o\\n']
  return kind === 'copy' ? ['replay', topic, '--from', 'start', '--into', topic] : undefined
}

function linesOf(records: number): string {
  return sendsOf(records)
    .flatMap(send => send.map(each => `${each.value}\n`))
    .join('')
}

/** Resolves with the round trips, or with null if the process has reached the limit. */
export async function measure(cluster: Cluster, row: Row, client: Client, limitMs: number): Promise<number | null> {
  const { far, isTls, tripMs, connectedMs } = cluster
  const topic = await topicFor(cluster, row)
  const command = commandOf(row, topic)
  const task: Task = { client, row, brokers: [far], topic, isTls, tripMs }
  const args =
    command === undefined
      ? ['--no-warnings', join(import.meta.dirname, 'program.ts'), JSON.stringify(task)]
      : [join(dirname(client.entry), 'moldau.cjs'), ...command, '-b', far, '--config', cluster.clientFile]
  connectedMs.length = 0
  const env = { PATH: process.env.PATH, NODE_EXTRA_CA_CERTS: cluster.authorityFile }
  const { child, ended } = new Program([process.execPath, ...args], { env, timeout: limitMs, killSignal: 'SIGKILL' })
  const forget = atWorst(() => child.kill('SIGKILL'))
  // A process that ends before it has read its input is reported below.
  child.stdin!.on('error', () => {}).end(row.kind === 'produce' ? linesOf(Number(row.load)) : '')
  const { code, out, err } = await ended.finally(forget)
  const endMs = performance.now()
  if (child.killed) return null
  if (code !== 0) throw new Error(err.trim())
  if (command === undefined) return Number(out) / tripMs
  const count =
    row.kind === 'consume'
      ? out.split('\n').length - 1
      : Number(/([\d,]+) records? \w+\n$/.exec(err)?.[1]?.replaceAll(',', ''))
  if (count !== row.load) throw new Error(`the command has handled ${count} records instead of ${row.load}`)
  return (endMs - connectedMs[0]!) / tripMs
}

// Runs the built `moldau` command in a process of its own, as a shell would.
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { type RunningBroker, type StartBrokerOptions, startBroker } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/remote/addresses.ts'
import { Remote } from '../../../clients/remote/remote.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { spawnNode } from '../../process/node-process.ts'

const COMMAND = fileURLToPath(new URL('../../../bin/moldau.cjs', import.meta.url))

export interface Ended {
  readonly code: number | null
  readonly out: Buffer
  readonly err: string
}

export interface Running {
  readonly child: ChildProcessWithoutNullStreams
  readonly ended: Promise<Ended>
  /** The complete lines on standard output so far. */
  printed(): string[]
  /** Waits until standard output has this many lines, and returns them. Rejects if the process ends before that. */
  lines(count: number): Promise<string[]>
}

export function start(broker: Pick<RunningBroker, 'bootstrap'>, args: readonly string[]): Running {
  const env = { PATH: process.env.PATH ?? '', MOLDAU_BOOTSTRAP: broker.bootstrap }
  const child = spawnNode([COMMAND, ...args], { env })
  const chunks: Buffer[] = []
  let err = ''
  child.stdout.on('data', chunk => chunks.push(chunk))
  child.stderr.on('data', chunk => {
    err += chunk
  })
  // If the command ends before it has read its whole input, writing to its stdin fails. That is not an error here.
  child.stdin.on('error', () => {})
  const ended = new Promise<Ended>(resolve => {
    child.on('close', code => resolve({ code, out: Buffer.concat(chunks), err }))
  })
  const printed = (): string[] => Buffer.concat(chunks).toString().split('\n').slice(0, -1)
  const lines = (count: number): Promise<string[]> =>
    new Promise((resolve, reject) => {
      const check = (): void => {
        const found = printed()
        if (found.length >= count) resolve(found)
      }
      child.stdout.on('data', check)
      check()
      void ended.then(() => reject(new Error(`ended before ${count} lines: ${err}`)))
    })
  return { child, ended, printed, lines }
}

export async function run(
  broker: Pick<RunningBroker, 'bootstrap'>,
  args: readonly string[],
  input: string | Buffer = ''
): Promise<Ended> {
  const { child, ended } = start(broker, args)
  child.stdin.end(input)
  return await ended
}

/** Starts a broker with these topics. The broker is stopped after the test. */
export async function brokerWith(
  t: Test,
  topics: Readonly<Record<string, number>>,
  options: StartBrokerOptions = {}
): Promise<{ broker: RunningBroker; remote: Remote }> {
  const broker = await startBroker(options)
  const remote = await Remote.connect({ addresses: parseAddresses(broker.bootstrap, 'test') })
  t.teardown(async () => {
    remote.close()
    await broker.stop()
  })
  const request = Object.entries(topics).map(([name, numPartitions]) => ({ name, numPartitions, replicationFactor: 1 }))
  await remote.any(createTopics, { topics: request, timeoutMs: 10_000 })
  return { broker, remote }
}

// Runs the built `moldau` command in a process of its own, as a shell would.

import type { Test } from 'tap'
import type { RunningBroker, StartBrokerOptions } from '../../../clients/index.ts'
import { parseAddresses } from '../../../clients/operations/requests/addresses.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import type { Ended } from '../../../scripts/program.ts'
import { startBroker } from '../../harness/brokers.ts'
import { type NodeProgram, startMoldau } from '../../harness/processes.ts'

export type Result = Omit<Ended, 'signal'>

export function start(broker: Pick<RunningBroker, 'bootstrap'>, args: readonly string[]): NodeProgram {
  return startMoldau(args, { env: { MOLDAU_BOOTSTRAP: broker.bootstrap } })
}

export async function run(
  broker: Pick<RunningBroker, 'bootstrap'>,
  args: readonly string[],
  input: string | Buffer = ''
): Promise<Result> {
  const { child, ended } = start(broker, args)
  child.stdin.end(input)
  const { code, out, err } = await ended
  return { code, out, err }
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

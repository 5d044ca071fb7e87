// The nodes of a cluster that grows from one node to three, with the settings of the scaling guide.
import type { Test } from 'tap'
import { isFree } from '../../../clients/launch/processes/free-ports.ts'
import { until } from '../../harness/waiting.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { retry } from '../retries.ts'
import { type Settings, SMALL } from '../settings.ts'

/** A grown quorum stores the addresses of its voters, so the nodes cannot use arbitrary ports. */
const brokerPortOf = (id: number): number => 19_761 + id
const voterPortOf = (id: number): number => 19_764 + id
const voterAddressOf = (id: number): string => `127.0.0.1:${voterPortOf(id)}`

export const ONLY_VOTER: Settings = { 'controller.quorum.voters': `1@${voterAddressOf(1)}` }

/** The settings of node 1 name no other node. */
export async function startNode(t: Test, directory: string, id: number, more: Settings = {}): Promise<Broker> {
  const port = brokerPortOf(id)
  for (const each of [port, voterPortOf(id)]) await until(() => isFree(each), `port ${each} to be free`)
  const settings = {
    ...SMALL,
    'node.id': id,
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://${voterAddressOf(id)}`,
    'controller.listener.names': 'CONTROLLER',
    ...(id > 1 && { 'controller.quorum.bootstrap.servers': [1, 2, 3].map(voterAddressOf).join() }),
    ...more
  }
  return await brokerIn(t, directory, { logDirs: [`data-${id}`], settings, port })
}

export function startSecondAndThird(t: Test, directory: string): Promise<[Broker, Broker]> {
  return Promise.all([startNode(t, directory, 2), startNode(t, directory, 3)])
}

export async function waitForThreeVoters(broker: Broker): Promise<void> {
  await retry(
    () => broker.json<{ voters: unknown[] }>('quorum describe'),
    quorum => quorum.voters.length === 3
  )
}

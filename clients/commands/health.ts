// moldau health: checks that the broker on this machine serves clients. On a controller-only node, it checks that the
// controller is in contact with the quorum. It reads the settings that `moldau start` reads, so that the health check
// of a container needs no address.

import type { Command } from 'commander'
import type { BrokerConfig, Listener } from '../../broker/config/config.ts'
import { readSettingsFile } from '../../broker/config/sources/file-text.ts'
import { loadRunningSettings } from '../../broker/config/start-settings.ts'
import type { Address, Network } from '../../broker/net/network.ts'
import { DOCTOR_CLIENT_ID } from '../../protocol/constants.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { sourcesOfRunningBroker } from '../image/running-broker.ts'
import { readInputFile } from '../operations/input-file.ts'
import { addressText } from '../operations/requests/addresses.ts'
import { networkOfNode } from '../operations/requests/node-login.ts'
import { Remote, throwIfError } from '../operations/requests/remote.ts'
import { listenerProblem, whatAnswers } from '../operations/requests/what-answers.ts'
import { printLine } from './base/print.ts'
import { collectWords } from './base/settings-text.ts'

const LIMIT_MS = 2000
/** The endpoint type of controllers in DescribeCluster. */
const CONTROLLERS = 2
const EVERY_ADDRESS = new Set(['', '0.0.0.0', '::'])

export function define(command: Command): void {
  command
    .argument('[FILE]', 'the settings file of the broker')
    .option('--set <key=value>', 'a setting of the broker; may be repeated', collectWords, [])
    .action(check)
}

async function check(path: string | undefined, { set }: { readonly set: readonly string[] }): Promise<void> {
  const file = path === undefined ? undefined : readSettingsFile(path, readInputFile(path, 'settings file'))
  const running = file === undefined && set.length === 0 ? sourcesOfRunningBroker() : null
  const { config } = await loadRunningSettings(running ?? { file, set, env: process.env })
  try {
    await checkListener(config)
  } catch (error) {
    const why = isFailure(error) ? await whyStarting(config) : null
    throw why === null ? error : new MoldauError('ERR_DISCONNECTED', why)
  }
}

/** Null unless the node waits for other nodes. Such a node has opened only its controller listener, if it has one, and
 *  its HTTP port. */
async function whyStarting(config: BrokerConfig): Promise<string | null> {
  if (!config.hasOtherNodes || !(await isStarting(config))) return null
  const hasNoVoters = config.voters.length === 0 && config.get('moldau.initial.controllers').length === 0
  const advice = hasNoVoters ? '; a new cluster needs its first voters in KAFKA_INITIAL_CONTROLLERS' : ''
  return `node ${config.nodeId} is starting, and its log says what it waits for${advice}`
}

async function isStarting(config: BrokerConfig): Promise<boolean> {
  const [, host = '', port] = /^(.*):(\d+)$/.exec(config.get('moldau.http.listener')) ?? []
  const url = `http://${EVERY_ADDRESS.has(host) ? 'localhost' : host}:${port}/readyz`
  const asked = port && fetch(url, { signal: AbortSignal.timeout(500) }).then(response => response.text())
  const answer = await (asked || Promise.resolve('')).catch(() => '')
  if (answer !== '') return answer.includes('"starting"')
  const [controller, client] = [true, false].map(is => config.listeners.find(each => each.controller === is))
  if (controller === undefined || client === undefined) return false
  const found = await Promise.all([controller, client].map(each => whatAnswers(localAddress(each), 500)))
  return found[0] !== 'refused' && found[1] === 'refused'
}

function localAddress({ host, port }: Listener): Address {
  return { host: EVERY_ADDRESS.has(host) ? 'localhost' : host, port }
}

async function checkListener(config: BrokerConfig): Promise<void> {
  const fixed = config.listeners.filter(each => each.controller !== config.isBroker && each.port !== 0)
  const listener =
    fixed.find(each => each.protocol === 'PLAINTEXT') ??
    fixed.find(each => each.name === config.interBrokerListener) ??
    fixed[0]
  if (listener === undefined) throw new MoldauError('ERR_CONFIG', 'no listener in the settings has a fixed port')
  const address = localAddress(listener)
  try {
    await checkHasJoined(config, address, await networkOfNode(config, listener, true))
  } catch (error) {
    // The login has failed or is not configured. A single broker may still be healthy, because it never connects to
    // itself and so needs no login in its settings.
    if (!isFailure(error, 'ERR_CONFIG') && !isFailure(error, 'ERR_AUTHENTICATION')) throw error
    const found = await whatAnswers(address)
    if (found !== 'kafka' && found !== 'tls')
      throw new MoldauError('ERR_DISCONNECTED', `${addressText(address)}: ${listenerProblem(found)}`)
    if (config.hasOtherNodes && error.code === 'ERR_AUTHENTICATION') throw error
    const why =
      error.code === 'ERR_CONFIG' ? 'its settings contain no credentials that this command can use' : error.message
    printLine(
      `${config.isBroker ? 'broker' : 'controller'} ${config.nodeId} accepts connections; other checks skipped: ${why}`
    )
  }
}

async function checkHasJoined(config: BrokerConfig, address: Address, network: Network): Promise<void> {
  const remote = await Remote.connect({
    addresses: [address],
    network,
    clientId: DOCTOR_CLIENT_ID,
    requestTimeoutMs: LIMIT_MS,
    apiTimeoutMs: 0
  })
  try {
    if (!config.isBroker) return await checkController(config, remote)
    const { brokers } = await remote.metadata([])
    if (!brokers.some(each => each.nodeId === config.nodeId)) {
      throw new MoldauError('ERR_DISCONNECTED', `broker ${config.nodeId} has not joined its cluster`)
    }
    printLine(`broker ${config.nodeId} serves clients`)
  } finally {
    remote.close()
  }
}

async function checkController({ nodeId }: BrokerConfig, remote: Remote): Promise<void> {
  const { errorCode, controllerId } = await remote.any(describeCluster, { endpointType: CONTROLLERS })
  throwIfError(errorCode, `controller ${nodeId}`, null, 'ALTER')
  if (controllerId < 0) throw new MoldauError('ERR_DISCONNECTED', `controller ${nodeId} knows no leader of the quorum`)
  printLine(`controller ${nodeId} is in contact with the quorum`)
}

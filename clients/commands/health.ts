// moldau health: checks that the broker on this machine serves clients. On a controller-only node, it checks that the
// controller is in contact with the quorum. It reads the settings that `moldau start` reads, so that the health check
// of a container needs no address.

import type { Command } from 'commander'
import type { BrokerConfig, Listener } from '../../broker/config/config.ts'
import { readSettingsFile } from '../../broker/config/sources/file-text.ts'
import { loadStartSettings } from '../../broker/config/start-settings.ts'
import type { Address, Network } from '../../broker/net/network.ts'
import { clientNetwork } from '../../broker/security/client-network.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { describeCluster } from '../../protocol/messages/describe-cluster.ts'
import { readInputFile } from '../input-file.ts'
import { addressText } from '../remote/addresses.ts'
import { Remote, ResponseError } from '../remote/remote.ts'
import { listenerProblem, whatAnswers } from '../remote/what-answers.ts'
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
  const { config } = await loadStartSettings({ file, set, env: process.env })
  const fixed = config.listeners.filter(each => each.controller !== config.isBroker && each.port !== 0)
  const listener =
    fixed.find(each => each.protocol === 'PLAINTEXT') ??
    fixed.find(each => each.name === config.interBrokerListener) ??
    fixed[0]
  if (listener === undefined) throw new MoldauError('ERR_CONFIG', 'no listener in the settings has a fixed port')
  const address = { host: EVERY_ADDRESS.has(listener.host) ? 'localhost' : listener.host, port: listener.port }
  try {
    await checkHasJoined(config, address, await networkOfBroker(config, listener))
  } catch (error) {
    // The login has failed or is not configured. A single broker may still be healthy, because it never connects to
    // itself and so needs no login in its settings.
    if (!isFailure(error, 'ERR_CONFIG') && !isFailure(error, 'ERR_AUTHENTICATION')) throw error
    const found = await whatAnswers(address)
    if (found !== 'kafka' && found !== 'tls')
      throw new MoldauError('ERR_DISCONNECTED', `${addressText(address)}: ${listenerProblem(found)}`)
    if (config.hasOtherNodes && error.code === 'ERR_AUTHENTICATION') throw error
    const why = error.code === 'ERR_CONFIG' ? 'its settings contain no login that this command can use' : error.message
    printLine(
      `${config.isBroker ? 'broker' : 'controller'} ${config.nodeId} accepts connections; other checks skipped: ${why}`
    )
  }
}

/** Connects with the certificate and the login that the broker uses towards other brokers. */
function networkOfBroker(config: BrokerConfig, { name, protocol, controller }: Listener): Promise<Network> {
  const mechanism = config.get(
    controller ? 'sasl.mechanism.controller.protocol' : 'sasl.mechanism.inter.broker.protocol'
  )
  const properties = config.propertiesOf(name, mechanism)
  properties.set('security.protocol', protocol)
  properties.set('sasl.mechanism', mechanism)
  // Disables host name verification: the certificate names the advertised host, but this check connects to the local
  // address.
  properties.set('ssl.endpoint.identification.algorithm', '')
  return clientNetwork(properties)
}

async function checkHasJoined(config: BrokerConfig, address: Address, network: Network): Promise<void> {
  const remote = await Remote.connect({ addresses: [address], network, requestTimeoutMs: LIMIT_MS })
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
  if (errorCode !== ErrorCode.NONE) throw new ResponseError(errorCode, `controller ${nodeId}`, null, 'ALTER')
  if (controllerId < 0) throw new MoldauError('ERR_DISCONNECTED', `controller ${nodeId} knows no leader of the quorum`)
  printLine(`controller ${nodeId} is in contact with the quorum`)
}

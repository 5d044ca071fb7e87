// Connects a script to its cluster. Like Kafka's clients, it waits for a broker that is still starting.

import { jaasFileVariable } from '../../broker/config/sources/environment.ts'
import { readSettingsFile } from '../../broker/config/sources/file-text.ts'
import { jaasText, type LoginModule, parseJaasFile } from '../../broker/security/sasl/jaas.ts'
import { isFailure } from '../../protocol/failure.ts'
import { ClusterIdentity } from '../cluster/identity.ts'
import { pause } from '../cluster/pause.ts'
import { networkOf, readClientProperties } from '../commands/base/connection-flags.ts'
import { note } from '../commands/base/print.ts'
import { readInputFile } from '../operations/input-file.ts'
import { parseAddresses } from '../operations/requests/addresses.ts'
import { Remote } from '../operations/requests/remote.ts'
import { timeLimits } from '../operations/requests/time-limits.ts'
import { type Flags, refuse } from './flags.ts'

export const CONNECTION_FLAGS = ['bootstrap-server', 'command-config']
export const SECURITY_ORIGIN = '--command-config FILE'
/** Kafka's default of default.api.timeout.ms and max.block.ms. */
const WAIT_MS = 60_000
export const RETRY_MS = 200

export function clientProperties(flags: Flags): Map<string, string> {
  const file = flags.one('command-config')
  const inFile = file === undefined ? [] : readClientProperties(file, '--command-config')
  const properties = new Map([...inFile, ...flags.pairs('command-property')])
  const needsLogin = /^SASL_/i.test(properties.get('security.protocol') ?? '') && !properties.has('sasl.jaas.config')
  const login = needsLogin ? loginInJaasFile() : undefined
  return login === undefined ? properties : properties.set('sasl.jaas.config', jaasText(login))
}

/** The first entry of the section KafkaClient, in the JAAS file that KAFKA_OPTS names. */
function loginInJaasFile(): LoginModule | undefined {
  const variable = jaasFileVariable(process.env)
  if (variable === null) return undefined
  const { text } = readSettingsFile(variable.text, readInputFile(variable.text, variable.name))
  return parseJaasFile(text, variable.text).get('KafkaClient')?.[0]
}

/** Runs the action and closes the connections. `waitMs` limits the wait for the first response. */
export async function withCluster<T>(
  flags: Flags,
  action: (remote: Remote) => Promise<T>,
  waitMs?: number
): Promise<T> {
  const properties = clientProperties(flags)
  const origin = flags.one('command-config') ?? '--command-property'
  const servers =
    flags.one('bootstrap-controller') ?? flags.one('bootstrap-server') ?? properties.get('bootstrap.servers')
  // For Kafka's clients, an address without a host is on this machine.
  const list = (servers ?? refuse('--bootstrap-server is missing')).replace(/(?<=^|,|\/\/)\s*(?=:\d)/g, 'localhost')
  const options = {
    addresses: parseAddresses(list, '--bootstrap-server'),
    network: await networkOf(properties, origin),
    clientId: properties.get('client.id') ?? 'moldau',
    identity: new ClusterIdentity(note),
    onWait: (reason: string) => note(`still trying: ${reason}`),
    securityOrigin: SECURITY_ORIGIN,
    ...(waitMs ? { apiTimeoutMs: waitMs } : {}),
    ...timeLimits(properties, origin)
  }
  const remote = await whenReachable(() => Remote.connect(options), waitMs ?? options.apiTimeoutMs ?? WAIT_MS)
  return await remote.closingAfter(action)
}

async function whenReachable(connect: () => Promise<Remote>, waitMs: number): Promise<Remote> {
  const endMs = performance.now() + waitMs
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await connect()
    } catch (error) {
      if (!isFailure(error, 'ERR_DISCONNECTED') || performance.now() + RETRY_MS > endMs) throw error
      if (isFirst) note(`waiting for up to ${Math.round(waitMs / 1000)} s: ${error.message}`)
      await pause(RETRY_MS)
    }
  }
}

// What `moldau start` prints when the broker is ready: its addresses, its data, and the next commands to try.
import { resolve } from 'node:path'
import type { BoundListener } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import { VERSION } from '../version.ts'

const DEFAULT_ADDRESS = 'localhost:9092'
/** In a clone, npx reads the whole dependency tree at each call, which takes seconds. */
const LAUNCHER = 'scripts/moldau.cjs'

interface Ready {
  readonly listeners: readonly BoundListener[]
  readonly dataDirectory: string
}

type Environment = Readonly<Record<string, string | undefined>>

/** `container` is the host name of the container in which the broker runs, and null outside of containers. */
export function greetingOf(
  broker: Ready,
  config: BrokerConfig,
  env: Environment,
  container: string | null = null
): string {
  const addresses = broker.listeners.map(({ host, port }) => `${shownHost(host)}:${port}`)
  if (!config.isBroker) {
    return (
      `moldau ${VERSION} is ready as controller ${config.nodeId} on ${addresses.join(', ')}\n` +
      `  data    ${resolve(broker.dataDirectory)}\n` +
      '  clients connect to the brokers, not to this node\n' +
      '  stop    Ctrl-C\n'
    )
  }
  const isOpen = ({ name }: BoundListener): boolean =>
    config.listeners.some(each => each.name === name && each.protocol === 'PLAINTEXT')
  const open = addresses[broker.listeners.findIndex(isOpen)]
  const clients =
    open === undefined
      ? "FILE has a client's properties, such as admin.properties of 'moldau secure'"
      : `new Kafka({ brokers: ['${open}'] }) with kafkajs, or any other Kafka client`
  return (
    `moldau ${VERSION} is ready on ${addresses.join(', ')}\n` +
    `  data    ${resolve(broker.dataDirectory)}\n` +
    firstSteps(open ?? { config: 'FILE' }, env, container) +
    `          ${clients}\n` +
    '  stop    Ctrl-C\n'
  )
}

/** Commands that write a record, read it, and replay it from a time. `target` is the address of a broker, or the file
 *  with a client's properties. */
export function firstSteps(
  target: string | { readonly config: string },
  env: Environment,
  container: string | null = null
): string {
  const local = localCommand(env)
  // By default, the host name of a container is the container's id.
  const isContainer = /^[\da-f]{12}$/.test(container ?? '')
  const moldau = isContainer ? `docker exec -i ${container} moldau` : (local ?? 'moldau')
  const flag = typeof target === 'string' ? ` -b ${target}` : ` --config ${target.config}`
  const at = target === DEFAULT_ADDRESS ? '' : flag
  return (
    `  try it  in another terminal${local === null ? '' : ', in this directory'}:\n` +
    `          ${moldau} topic create orders --if-not-exists${at}\n` +
    `          echo hello | ${moldau} produce orders${at}\n` +
    `          ${moldau} consume orders --from 5m --exit${at}\n` +
    `          ${moldau} replay orders --from 5m --into orders-again --create${at}\n`
  )
}

/** The command in a clone or a project. Null if `moldau` is expected on the path. */
function localCommand(env: Environment): string | null {
  if (env.npm_package_name === 'moldau' || process.argv[1] === resolve(LAUNCHER)) return `node ${LAUNCHER}`
  return env.npm_lifecycle_event === undefined ? null : 'npx moldau'
}

/** In a container: the address that clients get, and the setting to change if clients cannot reach that address. Empty
 *  if the settings already name an address for clients. */
export function addressHelp({ advertisedListeners, listeners, hasOtherNodes }: BrokerConfig): string {
  const [first] = advertisedListeners
  if (first === undefined || first.host !== null || hasOtherNodes) return ''
  const port = first.port || listeners.find(each => each.name === first.name)?.port
  return (
    `  clients on this machine get localhost:${port}, other containers get this one's address\n` +
    `          published as another port: advertised.listeners=${first.name}://:PORT\n` +
    `          clients on other machines: advertised.listeners=${first.name}://NAME-OF-THIS-MACHINE:PORT\n`
  )
}

export function shownHost(host: string): string {
  if (host === '' || host === '0.0.0.0' || host === '::') return 'localhost'
  return host.includes(':') ? `[${host}]` : host
}

// Refuses a new broker that names a ZooKeeper and seems to be one of several. Each broker would be a cluster of its own,
// and acknowledge records that the consumers of the others never get. Any other broker starts with a warning.
import { posix } from 'node:path'
import { META_PROPERTIES } from '../../../storage/catalog/directory/checkpoints.ts'
import { failSetting } from '../security-properties.ts'
import type { Gathered } from '../sources/sources.ts'
import { type Disk, type Draft, exists } from './draft.ts'

const VOTERS = 'controller.quorum.voters'
const MAP = 'listener.security.protocol.map'
const REPLICA_COUNTS = ['offsets.topic.replication.factor', 'default.replication.factor', 'min.insync.replicas']
/** Not 9093, which such files often give to the second broker. */
const CONTROLLER_PORT = 9490

/** Throws ERR_CONFIG. */
export async function checkZooKeeper(draft: Draft, { unused, values }: Gathered, disk: Disk): Promise<void> {
  const origin = unused.find(({ key, text }) => key === 'zookeeper.connect' && text.trim() !== '')?.origin
  if (origin === undefined || draft.text(VOTERS) || draft.text('controller.quorum.bootstrap.servers')) return
  const alone = `${origin}: ZooKeeper is not used, so this broker`
  const sign = signOfOthers(draft)
  // A broker that already serves data must survive an upgrade.
  if (sign === null || (await hasData(draft, values, disk))) {
    draft.warnings.push(`${alone} is a cluster of its own; the brokers of one cluster need ${VOTERS}`)
    return
  }
  const prefix = /^KAFKA_(CFG_)?/.exec(origin)?.[0]
  const lines = Object.entries(settingsOfCluster(draft)).map(([key, value]) =>
    prefix === undefined ? `  ${key}=${value}` : `  ${prefix}${key.toUpperCase().replaceAll('.', '_')}: ${value}`
  )
  const message = [
    `${alone} would be a cluster of its own, but ${sign} other brokers.`,
    'To form one cluster, give each broker these lines with its own id and listeners, and a new volume.',
    'Keep the volumes of brokers that have run, because they may have records.',
    'The voters are the same for all: ID@HOST:PORT of each broker.',
    ...lines,
    `If this is the only broker, remove ${prefix === undefined ? 'zookeeper.connect' : origin} instead.`
  ]
  failSetting(message.join('\n'))
}

function signOfOthers(draft: Draft): string | null {
  const brokers = Number(draft.text('moldau.brokers') || 1)
  const unmet = REPLICA_COUNTS.find(key => Number(draft.text(key)) > brokers)
  if (unmet !== undefined) return `${unmet}=${draft.text(unmet)} needs`
  // Brokers are numbered from 0 or 1. ZooKeeper numbers them from 1001, which some files repeat.
  const id = Number(idOf(draft))
  return id > 1 && id !== 1000 && id !== 1001 ? `its id ${id} suggests` : null
}

async function hasData(draft: Draft, values: Gathered['values'], disk: Disk): Promise<boolean> {
  const named = ['log.dirs', 'log.dir'].map(key => draft.list(key)).find(each => each.length > 0)
  const directories = named ?? [values.get('log.dirs')?.text ?? '.']
  const found = await Promise.all(directories.map(each => exists(disk, posix.join(each, META_PROPERTIES))))
  return found.includes(true)
}

/** Empty if ZooKeeper was to choose the id. */
function idOf(draft: Draft): string {
  return [draft.text('node.id'), draft.text('broker.id')].find(each => /^\d+$/.test(each)) ?? ''
}

function hostsOf(draft: Draft): string[] {
  return [...draft.listeners('advertised.listeners'), ...draft.listeners()].map(each => each.host)
}

function settingsOfCluster(draft: Draft): Record<string, string> {
  const id = idOf(draft) || 'ID'
  const given = draft.listeners().filter(each => each.name !== 'CONTROLLER')
  const listeners = given.length > 0 ? given : [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: '', port: '9092' }]
  const host = hostsOf(draft).find(each => !/^(|localhost|0\.0\.0\.0|127\..*|\[::1?\])$/.test(each)) ?? 'HOST'
  // The advice must not add an open listener to brokers that protect their own connections.
  const inner = listeners.find(each => each.name === draft.text('inter.broker.listener.name').toUpperCase())
  const protocol = inner?.protocol || draft.text('security.inter.broker.protocol') || 'PLAINTEXT'
  const mechanism = draft.text('sasl.mechanism.inter.broker.protocol')
  const addresses = listeners.map(each => `${each.name}://${each.host}:${each.port}`)
  return {
    'node.id': id,
    'process.roles': 'broker,controller',
    [VOTERS]: `${id}@${host}:${CONTROLLER_PORT},...`,
    'controller.listener.names': 'CONTROLLER',
    listeners: [...addresses, `CONTROLLER://:${CONTROLLER_PORT}`].join(','),
    [MAP]: [...listeners.map(each => `${each.name}:${each.protocol}`), `CONTROLLER:${protocol}`].join(','),
    ...(mechanism !== '' && { 'sasl.mechanism.controller.protocol': mechanism })
  }
}

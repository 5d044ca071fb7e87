// The flags of `moldau format` that name the first voters of a cluster at kraft.version 1 (KIP-853).
import { MoldauError } from '../../protocol/failure.ts'
import { ZERO_UUID } from '../../protocol/types.ts'
import { type Voter, voterOf } from '../../replication/quorum/voters.ts'
import { advertisedControllers } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import { checkReachable, votersOf } from '../config/voters.ts'
import type { Random } from '../runtime/clock.ts'

export interface FirstVoterFlags {
  readonly standalone: boolean
  /** `id@host:port:directory-id,...`, or false for --no-initial-controllers. */
  readonly initialControllers?: string | false | undefined
  /** What messages call that list, if it does not come from the flag. */
  readonly origin?: string
}

const INITIAL = '--initial-controllers'
/**
 * The last base64 character of a 16-byte id has only two significant bits, so it must be A, Q, g or w. Any other
 * character would change when the id is decoded and encoded again.
 */
const WITH_DIRECTORY = /^(.*):([\w-]{21}[AQgw])$/

/** Returns null if the directory gets no voters. Throws ERR_CONFIG. */
export function firstVotersOf(
  { standalone, initialControllers, origin = INITIAL }: FirstVoterFlags,
  config: BrokerConfig,
  random: Random
): Voter[] | null {
  const flags = `--standalone, ${INITIAL} or --no-initial-controllers`
  if (standalone && initialControllers !== undefined) fail(`give only one of ${flags}`)
  const isStatic = config.voters.length > 0
  if (initialControllers === false) {
    if (config.hasOtherNodes || isStatic) return null
    fail('--no-initial-controllers: controller.quorum.bootstrap.servers must name a controller of the cluster')
  }
  if (!standalone && initialControllers === undefined) {
    if (isStatic || !config.isController || !config.hasOtherNodes) return null
    fail(`a controller without controller.quorum.voters needs ${flags}`)
  }
  const flag = standalone ? '--standalone' : origin
  if (isStatic) fail(`${flag}: controller.quorum.voters names the controllers already`)
  if (initialControllers !== undefined) return listedVoters(initialControllers, origin, config)
  if (!config.isController) fail(`${flag}: process.roles does not contain controller`)
  // A voter in the log needs an address. A node without a controller listener stays a single static voter.
  const endpoints = advertisedControllers(
    config,
    config.listeners.map(each => ({ ...each, isController: each.controller }))
  )
  return endpoints.length === 0 ? null : [voterOf(config.nodeId, random.uuid(), endpoints)]
}

function listedVoters(
  list: string,
  origin: string,
  { controllerListener: name, isController, nodeId }: BrokerConfig
): Voter[] | null {
  const entries = list.split(',').map(text => {
    const [, address = '', directoryId = ZERO_UUID] = WITH_DIRECTORY.exec(text.trim()) ?? []
    if (directoryId !== ZERO_UUID) return { address, directoryId }
    return fail(`${origin}: '${text}' must be id@host:port:directory-id; 'moldau random-uuid' prints a directory id`)
  })
  const texts = entries.map(each => each.address)
  const addresses = votersOf(texts, origin)
  checkReachable(addresses, texts, origin)
  if (new Set(entries.map(each => each.directoryId)).size < entries.length)
    fail(`${origin}: each node needs a directory id of its own`)
  const isListed = addresses.some(each => each.nodeId === nodeId)
  if (isListed && !isController) fail(`${origin}: it contains this node, but process.roles does not contain controller`)
  if (!isController) return null
  if (!isListed) fail(`${origin}: it must contain this node, whose node.id is ${nodeId}`)
  if (name === '') fail(`${origin}: controller.listener.names must be set`)
  return addresses.map((each, index) =>
    voterOf(each.nodeId, entries[index]?.directoryId ?? ZERO_UUID, [{ ...each, name }])
  )
}

function fail(message: string): never {
  throw new MoldauError('ERR_CONFIG', message)
}

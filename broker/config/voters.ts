// Checks the settings that tell a node where the controllers are (QuorumConfig.java). controller.quorum.voters lists
// static voters as `id@host:port`. The list must be the same on every voter, and each voter must listen on its listed
// address. controller.quorum.bootstrap.servers lists addresses at which a node asks for the leader. A controller whose
// settings name no other node starts a cluster of its own.

import { hostname } from 'node:os'
import { MoldauError } from '../../protocol/failure.ts'
import type { Address } from '../net/network.ts'
import { type AdvertisedListener, isEveryAddress, type Listener } from './endpoints.ts'
import { isPlaceholder } from './sources/placeholders.ts'

export interface VoterAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

/** The settings of this node that must be consistent with controller.quorum.voters. */
export interface ThisNode {
  readonly nodeId: number
  readonly isController: boolean
  readonly listeners: readonly Listener[]
  readonly advertisedControllers: readonly AdvertisedListener[]
  readonly controllerListener: string
  isGiven(key: string): boolean
}

const KEY = 'controller.quorum.voters'
const BOOTSTRAP = 'controller.quorum.bootstrap.servers'

/** Parses a list of voters. `key` is the name of the setting, for error messages. Throws ERR_CONFIG. */
export function votersOf(texts: readonly string[], key = KEY): VoterAddress[] {
  const voters = texts.map(text => {
    const written = /^[^@]*@([^[].*):[^:]*$/.exec(text)?.[1] ?? ''
    refusePlaceholder(written, texts, key)
    const match = /^(\d+)@(.*)$/.exec(text)
    const address = addressOf(match?.[2] ?? '')
    const nodeId = Number(match?.[1])
    if (address === null || nodeId > 2 ** 31 - 1) fail(texts, `'${text}' must be id@host:port`, key)
    return { nodeId, ...address }
  })
  for (const [index, voter] of voters.entries()) {
    for (const other of voters.slice(0, index)) {
      if (other.nodeId === voter.nodeId) fail(texts, `node ${voter.nodeId} is listed twice`, key)
      if (other.host === voter.host && other.port === voter.port) {
        fail(texts, `nodes ${other.nodeId} and ${voter.nodeId} have the same address`, key)
      }
    }
  }
  return voters
}

function refusePlaceholder(host: string, texts: readonly string[], key: string): void {
  if (!isPlaceholder(host)) return
  fail(texts, `${host} is a placeholder; replace it with the name or the address of the node`, key)
}

function addressOf(text: string): Address | null {
  const match = /^(\[[\da-fA-F:.]+(?:%\w+)?\]|[^\s@:[\]]+):(\d{1,5})$/.exec(text)
  const port = Number(match?.[2])
  return match === null || port > 65535 ? null : { host: match[1]!.replace(/^\[|\]$/g, ''), port }
}

/** Throws ERR_CONFIG if other nodes cannot connect to one of the addresses. */
export function checkReachable(addresses: readonly Address[], texts: readonly string[], key = KEY): void {
  const nowhere = addresses.find(each => each.port === 0 || isEveryAddress(each.host))
  if (nowhere === undefined) return
  const advice = 'use an address and a port that they can reach'
  fail(texts, `other nodes cannot connect to ${nowhere.host}:${nowhere.port}; ${advice}`, key)
}

/** Throws ERR_CONFIG if controller.quorum.voters contradicts this node's id, roles or listeners. */
export function checkVoters(voters: readonly VoterAddress[], texts: readonly string[], node: ThisNode): void {
  if (voters.length === 0) return
  const { nodeId, listeners } = node
  if (voters.length > 1 && !node.isGiven('node.id')) {
    fail(texts, 'if the list has several nodes, node.id must be set on each of them to its id in the list')
  }
  const own = voters.find(each => each.nodeId === nodeId)
  if (own === undefined && node.isController) fail(texts, `it must contain this node, whose node.id is ${nodeId}`)
  if (own !== undefined && !node.isController) {
    fail(texts, `it contains this node, whose node.id is ${nodeId}, but process.roles does not contain controller`)
  }
  if (own !== undefined && voters.length === 1) return
  checkReachable(voters, texts)
  if (own === undefined) return
  const offered = listeners.filter(each => each.controller)
  if (offered.length === 0)
    fail(texts, 'if the list has several controllers, each needs a listener named in controller.listener.names')
  // If a listener has the same host as this node's entry in the voter list, the listener must also have the entry's
  // port. If the hosts differ, the ports may differ too, because the host in the list may forward connections to the
  // listener. So may an address that the node advertises.
  if (node.advertisedControllers.some(each => each.host === own.host && each.port === own.port)) return
  const misses = offered.every(each => each.port === 0 || (each.host === own.host && each.port !== own.port))
  if (misses) {
    const shown = offered.map(each => `${each.name}://${each.host}:${each.port}`).join(', ')
    fail(texts, `the list has node ${nodeId} at ${own.host}:${own.port}, but its controller listens on ${shown}`)
  }
}

/** Parses controller.quorum.bootstrap.servers. Throws ERR_CONFIG for an invalid entry. */
export function bootstrapServersOf(texts: readonly string[]): Address[] {
  const servers = texts.map(text => addressOf(text) ?? fail(texts, `'${text}' must be host:port`, BOOTSTRAP))
  for (const { host } of servers) refusePlaceholder(host, texts, BOOTSTRAP)
  return servers
}

/**
 * Whether the settings name a controller on another node. The node's own address does not count: Kafka's sample file
 * for a single node lists that address as the only bootstrap server. Throws ERR_CONFIG if the node lacks a setting that
 * it needs to join the other nodes.
 */
export function namesOtherNodes(voters: readonly VoterAddress[], servers: readonly Address[], node: ThisNode): boolean {
  const hasOthers =
    voters.length > 0
      ? voters.some(each => each.nodeId !== node.nodeId)
      : servers.some(each => !isOwnController(each, node))
  const refuse = (message: string): never => {
    throw new MoldauError('ERR_CONFIG', message)
  }
  if (!hasOthers && !node.isController) refuse(`process.roles=broker: ${BOOTSTRAP} or ${KEY} must name the controllers`)
  if (!hasOthers) return false
  const reason = `${voters.length > 0 ? KEY : BOOTSTRAP} names another node`
  if (!node.isGiven('node.id')) refuse(`${reason}, so node.id must be set, to an id that no other node has`)
  if (node.controllerListener === '') refuse(`${reason}, so controller.listener.names must be set`)
  return true
}

function isOwnController(server: Address, { listeners, advertisedControllers }: ThisNode): boolean {
  const { port } = server
  const host = server.host.toLowerCase()
  const here = ['localhost', '127.0.0.1', '::1', hostname().toLowerCase()]
  return listeners.some(each => {
    const told = advertisedControllers.find(({ name }) => name === each.name)
    const hosts = [...here, each.host.toLowerCase(), told?.host?.toLowerCase()]
    return each.controller && port !== 0 && (port === each.port || port === told?.port) && hosts.includes(host)
  })
}

function fail(texts: readonly string[], message: string, key = KEY): never {
  throw new MoldauError('ERR_CONFIG', `${key}=${texts.join(',')}: ${message}`)
}

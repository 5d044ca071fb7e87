// Decides whether a running listener may switch to other certificates (SslFactory.java). A wrong certificate would
// break only new connections, so the mistake could stay unnoticed for hours.
//
// This node cannot see the stores of other nodes and of clients. So a change is refused only if it breaks something
// that works with the present stores.
import type { X509Certificate } from 'node:crypto'
import { type Properties, valueIn } from '../../config/security-properties.ts'
import { hostRefusal, nodeTls, type ServerTls } from '../../net/tls.ts'
import { type HandshakeRefusals, tryHandshake } from '../../net/trial-handshake.ts'
import { isValidAt } from '../certificates/chain-check.ts'
import { subjectOf } from '../certificates/distinguished-name.ts'
import type { TlsMaterial } from './material.ts'

type Stores = TlsMaterial & ServerTls

/**
 * Who connects through a listener: only clients; clients and this node's own console; also other nodes; or only this
 * node, to controllers.
 */
export type ListenerUse = 'clients' | 'alone' | 'cluster' | 'outgoing'

export interface ReplacementFacts {
  readonly properties: Properties
  readonly use: ListenerUse
  /** The hosts under which nodes reach this listener. */
  readonly hosts: readonly string[]
  /** Returns why other nodes would not treat the owner of this certificate as a node, or null. */
  readonly principalRefusal: (certificate: X509Certificate) => string | null
  readonly nowMs: number
}

/** Returns why `after` must not replace `before`, or null. */
export async function replacementRefusal(
  before: Stores,
  after: Stores,
  facts: ReplacementFacts
): Promise<string | null> {
  const old = before.chain[0]
  const next = after.chain[0]
  // Only an outgoing listener can be without a certificate.
  if (old === undefined || next === undefined) return null
  return (
    certificateRefusal(old, next, facts) ??
    nodeRefusal(old, next, after, facts) ??
    (await newUsageRefusal(before, after, facts.use)) ??
    (await connectionRefusal(before, after, facts.use))
  )
}

function certificateRefusal(
  old: X509Certificate,
  next: X509Certificate,
  { properties, nowMs }: ReplacementFacts
): string | null {
  if (!isValidAt(next, nowMs) && !next.raw.equals(old.raw))
    return `the new certificate is valid only from ${next.validFrom} to ${next.validTo}`
  if (subjectOf(next) !== subjectOf(old) && !valueIn(properties, 'ssl.allow.dn.changes')) {
    return `the new certificate is for ${subjectOf(next)}, not for ${subjectOf(old)}; to allow a new subject, set ssl.allow.dn.changes=true`
  }
  const lost = namesIn(old).find(name => !namesIn(next).includes(name))
  if (lost !== undefined && !valueIn(properties, 'ssl.allow.san.changes')) {
    return `the new certificate lacks the name ${lost}; to accept it anyway, set ssl.allow.san.changes=true`
  }
  return null
}

function namesIn({ subjectAltName }: X509Certificate): string[] {
  return subjectAltName?.split(', ') ?? []
}

/** What other nodes check after the handshake. */
function nodeRefusal(
  old: X509Certificate,
  next: X509Certificate,
  { checksHost, clientAuth }: Stores,
  { use, hosts, principalRefusal }: ReplacementFacts
): string | null {
  if (use !== 'cluster' && use !== 'outgoing') return null
  const lost = hosts.find(host => checksHost && hostRefusal(host, old) === null && hostRefusal(host, next) !== null)
  if (lost !== undefined)
    return `the new certificate lacks the name ${lost}, under which the other nodes reach this node`
  return clientAuth !== 'none' && principalRefusal(old) === null ? principalRefusal(next) : null
}

async function newUsageRefusal(before: Stores, after: Stores, use: ListenerUse): Promise<string | null> {
  const refusal = await usageRefusal(after, use)
  return refusal === null || refusal === (await usageRefusal(before, use)) ? null : refusal
}

/** Returns why even a peer that trusts the certificate could not connect, or null. */
export async function usageRefusal(stores: Stores, use: ListenerUse): Promise<string | null> {
  if (stores.chain.length === 0) return null
  const options = { ...stores.options, ca: stores.chain.map(String), allowPartialTrustChain: true }
  const trusting = { context: nodeTls().createSecureContext(options), checksHost: false }
  const clientAuth = use === 'cluster' || use === 'outgoing' ? stores.clientAuth : 'none'
  const { server, client } = await tryHandshake(trusting, { ...trusting, clientAuth })
  if (server !== null && use !== 'outgoing') return `the certificate does not work for a server: ${advised(server)}`
  return client === null ? null : `the certificate does not work for a client of other nodes: ${advised(client)}`
}

function advised(refusal: string): string {
  if (/purpose/.test(refusal)) return `${refusal}; a server needs the key usage serverAuth, a client clientAuth`
  return /no shared cipher|handshake failure/.test(refusal)
    ? `${refusal}; ssl.cipher.suites must suit its key`
    : refusal
}

/** Nodes are changed one after another, so the new stores must work with the present stores, and with themselves. */
async function connectionRefusal(before: Stores, after: Stores, use: ListenerUse): Promise<string | null> {
  if (use === 'clients') return null
  const present = await tryHandshake(before, before)
  if (use === 'alone' && (present.server !== null || present.client !== null)) return null
  for (const { client, server, roles, what } of trialsOf(before, after, use)) {
    const refusals = await tryHandshake(client, server)
    const broken = roles.find(role => present[role] === null && refusals[role] !== null)
    if (broken === undefined) continue
    const advice = /certificate/.test(refusals[broken] ?? '') ? `; ${NEW_AUTHORITY}` : ''
    return `${what}: ${refusals[broken]}${advice}`
  }
  return null
}

const NEW_AUTHORITY =
  'the key store needs the whole chain, and all trust stores need a CA for as long as any node uses a certificate ' +
  'from it'

interface Trial {
  readonly client: Stores
  readonly server: Stores
  readonly roles: readonly (keyof HandshakeRefusals)[]
  readonly what: string
}

function trialsOf(before: Stores, after: Stores, use: ListenerUse): Trial[] {
  const roles = ['server', 'client'] as const
  const own = {
    client: after,
    server: after,
    roles,
    what: 'with the new stores, this node could not connect to itself'
  }
  const to = { client: after, server: before, roles, what: 'this node could not connect to the other nodes' }
  const from = { client: before, server: after, roles, what: 'the other nodes could not connect to this node' }
  return use === 'alone' ? [own] : use === 'outgoing' ? [to] : [to, from, own]
}

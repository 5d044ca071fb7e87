// The program that runs in the thread of registry-thread.ts.

import { parentPort, workerData } from 'node:worker_threads'
import type { Acl } from '../../../protocol/acls.ts'
import { ignoreFailure, isFailure } from '../../../protocol/failure.ts'
import { MemoryLimit } from '../../../protocol/memory-limit.ts'
import { loadFormat } from '../../../protocol/schema-formats/formats.ts'
import type { Replication } from '../../../replication/controller/topics/auto-create.ts'
import type { Change } from '../../audit/audit-log.ts'
import type { Network } from '../../net/network.ts'
import type { Caller } from '../../net/request-context.ts'
import { systemClock, systemRandom } from '../../runtime/clock.ts'
import { JobThread, NoResult } from '../../runtime/job-thread.ts'
import { threadProgram } from '../../runtime/thread.ts'
import { DecisionCache } from '../../security/acls/decision-cache.ts'
import { bitOf, policyOf } from '../../security/acls/rules.ts'
import { clientNetwork } from '../../security/client-network.ts'
import { loggedChangeOf } from './logged-changes.ts'
import type { RegistryRequest, RegistryResponse } from './registry/calls.ts'
import type { Pair, Verdict } from './registry/comparisons.ts'
import { CANNOT_LOG_IN, storeFailed } from './registry/errors.ts'
import { type Need, Permissions } from './registry/permissions.ts'
import type { Skipped } from './registry/reading.ts'
import { Registry, type RegistrySettings } from './topic/registry.ts'

export interface WorkerSettings extends RegistrySettings {
  readonly comparisonHeapMb: number
}

export type ToRegistry =
  /** A null caller has all permissions. */
  | {
      readonly kind: 'request'
      readonly failoverMs: number
      readonly id: number
      readonly request: RegistryRequest
      readonly caller: Caller | null
    }
  | { readonly kind: 'acls'; readonly acls: Acl[]; readonly superUsers: string; readonly allowsIfNoAcl: boolean }
  | { readonly kind: 'topics'; readonly names: readonly string[] }
  | { readonly kind: 'partition-changed' }
  /** `properties` are those of a client that logs in as this broker. */
  | {
      readonly kind: 'cluster'
      readonly properties: [string, string][]
      readonly replication: Replication
      readonly clockOffsetMs: number
    }

export type FromRegistry =
  | {
      readonly kind: 'response'
      readonly id: number
      readonly response: RegistryResponse
      readonly denied: Need | null
    }
  /** Sent before the write, so that the changes are logged even if the thread ends during it. */
  | { readonly kind: 'writing'; readonly id: number; readonly changes: readonly Change[] }
  | { readonly kind: 'changed'; readonly mayHaveRemoved: boolean }
  | { readonly kind: 'skipped'; readonly records: readonly Skipped[] }
  | { readonly kind: 'bug'; readonly error: unknown }

const ACL_CACHE_BYTES = 8 * 1024 * 1024

const port = parentPort
if (port === null) throw new Error('this program runs only as a thread')
const post = (message: FromRegistry): void => port.postMessage(message)

let network: Network
/** Requests wait until the login is known. */
let loggedIn: Promise<unknown> = Promise.resolve()
let loggedInWith = ''
let replication: Replication = { replicationFactor: 1, replicationGoal: 0 }
let clockOffsetMs = 0
let failoverMs = -1
let acls = new DecisionCache(policyOf([], '', false))
let topics = new Set<string>()

const settings = workerData as WorkerSettings
const comparing = new JobThread<Pair, Verdict>({
  program: threadProgram('comparison-worker', import.meta.url),
  inheritsFlags: false,
  heapMb: settings.comparisonHeapMb,
  clock: systemClock,
  idleMs: 30_000,
  stuckMs: 60_000,
  onFailure: error => post({ kind: 'bug', error })
})

async function compare(pair: Pair): Promise<Verdict> {
  const verdict = await comparing.run(pair)
  if (verdict instanceof NoResult) throw storeFailed("The comparison has failed; the broker's log has the reason")
  return verdict
}

const registry = new Registry({
  ...settings,
  compare,
  network: () => network,
  // A leader refuses records whose timestamps lie far ahead.
  clock: { ...systemClock, nowMs: () => systemClock.nowMs() - clockOffsetMs },
  random: systemRandom,
  loadFormat,
  replication: () => replication,
  onChange: mayHaveRemoved => post({ kind: 'changed', mayHaveRemoved }),
  failoverMs: () => failoverMs,
  onSkipped: records => post({ kind: 'skipped', records }),
  // Ends the thread. The next request starts another.
  onFailed: error => {
    throw error
  }
})

function permissionsOf(caller: Caller | null): Permissions {
  if (caller === null) return Permissions.all()
  const allows = ({ operation, kind, name }: Need): boolean =>
    (acls.allowedOperations(caller, kind, name) & bitOf(operation)) !== 0
  return new Permissions(caller.principal, allows, name => topics.has(name))
}

async function answer(id: number, request: RegistryRequest, permissions: Permissions): Promise<void> {
  let response: RegistryResponse
  try {
    await loggedIn
    response = await registry.answer(request, permissions, changes =>
      post({ kind: 'writing', id, changes: changes.flatMap(each => loggedChangeOf(each) ?? []) })
    )
  } catch (error) {
    const isLogin = isFailure(error, 'ERR_CONFIG')
    if (!isLogin) post({ kind: 'bug', error })
    response = storeFailed(
      `${isLogin ? CANNOT_LOG_IN : 'The registry has failed'}: ${(error as Error).message}`
    ).response
  }
  post({ kind: 'response', id, response, denied: response.status === 403 ? permissions.denied : null })
}

port.on('message', (message: ToRegistry) => {
  if (message.kind === 'request') {
    failoverMs = message.failoverMs
    void answer(message.id, message.request, permissionsOf(message.caller))
  } else if (message.kind === 'topics') topics = new Set(message.names)
  else if (message.kind === 'partition-changed') loggedIn.then(() => registry.partitionChanged(), ignoreFailure)
  else if (message.kind === 'acls') {
    const policy = policyOf(message.acls, message.superUsers, message.allowsIfNoAcl)
    acls = new DecisionCache(policy, new MemoryLimit(() => ACL_CACHE_BYTES))
  } else {
    replication = message.replication
    clockOffsetMs = message.clockOffsetMs
    const properties = JSON.stringify(message.properties)
    if (properties === loggedInWith) return
    loggedInWith = properties
    loggedIn = clientNetwork(new Map(message.properties)).then(found => {
      network = found
    })
    loggedIn.catch(() => {})
  }
})

// The schema registry as one caller of the console sees it: the broker's own, with the caller's permissions, or the one that
// moldau.console.schema.registry.url names.

import type { CallRegistry, RegistryRequest } from '../../../../broker/features/schemas/registry/calls.ts'
import { Refusal } from '../../../../broker/http/access.ts'
import type { Remote } from '../../../operations/requests/remote.ts'
import { type OutsideRegistry, registryAt } from '../../../operations/schemas/by-url.ts'
import { RegistryClient } from '../../../operations/schemas/client.ts'
import { RecordDecoder } from '../../../operations/schemas/decoder.ts'
import { registryOf } from '../../../operations/schemas/through-broker.ts'

interface Caller {
  remote(): Promise<Remote>
  readonly mayDescribeCluster: boolean
  readonly mayAlterCluster: boolean
}

export class SchemaAccess {
  /** For the requests that a caller asks for. */
  readonly client: RegistryClient
  /** For records that the caller has read. */
  readonly decoder: RecordDecoder

  constructor(outside: ReadonlyMap<string, string> | null, caller: Caller) {
    let opened: OutsideRegistry | null = null
    const call: CallRegistry = async request => {
      if (outside === null) return await registryOf(await caller.remote())(request)
      opened ??= await registryAt(outside, 'moldau.console.schema.registry.url')
      return await opened.call(request)
    }
    this.decoder = new RecordDecoder(new RegistryClient(call))
    this.client = new RegistryClient(async request => {
      if (outside !== null) checkPermission(caller, request)
      return await call(request)
    })
  }
}

/** An outside registry sees only the console's login, and cannot apply the permissions of the caller. */
function checkPermission(caller: Caller, { method, url }: RegistryRequest): void {
  const onlyReads = method === 'GET' || (method === 'POST' && /^\/(compatibility\/|subjects\/[^/]*$)/.test(url))
  if (onlyReads ? caller.mayDescribeCluster : caller.mayAlterCluster) return
  const permission = onlyReads ? 'Describe' : 'Alter'
  throw new Refusal(403, `with a schema registry outside of the broker, this needs ${permission} on the cluster`)
}

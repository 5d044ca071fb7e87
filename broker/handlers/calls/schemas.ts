// The schema registry for moldau's own commands and console. They reach it through their Kafka connection, so they need
// no further address and no further login.

import { REGISTRY_OFF } from '../../../protocol/calls/calls.ts'
import { isRegistryOn } from '../../features/schemas/registry-thread.ts'
import type { CallHandler } from './call.ts'

export const onSchemas: CallHandler<'schemaRequest'> = {
  // The permissions depend on the subjects, which only the registry knows (features/schemas/registry/permissions.ts).
  permissions: 'checked-by-handle',
  // The registry logs its changes itself, because they also arrive over HTTP.
  audit: null,
  handle: async ({ method, url, body }, { context, services: { config, schemas } }) => {
    if (context.listener !== 'broker' || !isRegistryOn(config)) return { schemaResponse: [{ status: REGISTRY_OFF }] }
    const response = await schemas.call({ method, url, body: body.toString() }, context)
    return { schemaResponse: [{ status: response.status, body: Buffer.from(response.body) }] }
  }
}

// The schema registry for moldau's own commands and console. They reach it through their Kafka connection, so they need
// no further address and no further login.
import { type describeCluster, REGISTRY_OFF } from '../../../protocol/messages/describe-cluster.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { isRegistryOn } from '../../features/schemas/registry-thread.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Services } from '../base/services.ts'

type SchemaNeeds = Pick<Services, 'config' | 'schemas'>

export async function schemaResponseTo(
  { method, url, body }: RequestOf<typeof describeCluster>['schemaRequest'][number],
  context: RequestContext,
  { config, schemas }: SchemaNeeds
): Promise<{ status: number; body: Buffer }> {
  if (context.listener !== 'broker' || !isRegistryOn(config)) return { status: REGISTRY_OFF, body: Buffer.alloc(0) }
  const response = await schemas.call({ method, url, body: body.toString() }, context)
  return { status: response.status, body: Buffer.from(response.body) }
}

// The schema registry of a cluster, reached through a Kafka connection and with the permissions of that connection.
import type { CallRegistry } from '../../../broker/features/schemas/registry/calls.ts'
import { REGISTRY_OFF } from '../../../protocol/calls/calls.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { addressText } from '../requests/addresses.ts'
import { type Remote, throwIfError } from '../requests/remote.ts'

/** A call rejects with ERR_NO_REGISTRY if the broker has no registry, or has it turned off. */
export function registryOf(remote: Remote): CallRegistry {
  return async ({ method, url, body }) => {
    const response = await remote.any(describeCluster, { schemaRequest: [{ method, url, body: Buffer.from(body) }] })
    const [answer] = response.schemaResponse
    const broker = `the broker at ${addressText(remote.address)}`
    throwIfError(response.errorCode, broker, response.errorMessage)
    if (answer === undefined) throw new MoldauError('ERR_NO_REGISTRY', `${broker} has no schema registry`)
    if (answer.status === REGISTRY_OFF) {
      throw new MoldauError('ERR_NO_REGISTRY', `${broker} serves no schemas; start it with moldau.schema.registry=on`)
    }
    return { status: answer.status, body: answer.body.toString() }
  }
}

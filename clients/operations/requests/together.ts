// Waits for independent requests, which then share a round trip.
import { ignore } from '../../cluster/waiting.ts'

/** Like `Promise.all`, but rejects with the first failure in the list, so that the message does not depend on timing. */
export async function together<T extends readonly Promise<unknown>[] | []>(requests: T) {
  for (const each of requests) each.catch(ignore)
  for (const each of requests) await each
  return await Promise.all(requests)
}

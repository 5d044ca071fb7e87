// Reads the timeouts from the properties of a Kafka client.
import { MoldauError } from '../../../protocol/failure.ts'
import type { RemoteOptions } from './remote.ts'

/** `origin` names the file or option from which the properties come. */
export function timeLimits(
  properties: ReadonlyMap<string, string>,
  origin: string | undefined
): Pick<RemoteOptions, 'requestTimeoutMs' | 'apiTimeoutMs'> {
  const read = (name: string): number | undefined => {
    const text = properties.get(name)
    if (text === undefined) return undefined
    if (/^\d{1,9}$/.test(text)) return Number(text)
    throw new MoldauError('ERR_CONFIG', `${origin}: ${name}=${text} is not a number of milliseconds`)
  }
  const requestTimeoutMs = read('request.timeout.ms')
  const apiTimeoutMs = read('default.api.timeout.ms')
  return {
    ...(requestTimeoutMs === undefined ? {} : { requestTimeoutMs }),
    ...(apiTimeoutMs === undefined ? {} : { apiTimeoutMs })
  }
}

// Addresses of brokers as people type them: HOST:PORT, separated by commas.
import type { Address } from '../../../broker/net/network.ts'
import { MoldauError } from '../../../protocol/failure.ts'

export const DEFAULT_BOOTSTRAP = 'localhost:9092'
export const BOOTSTRAP_VARIABLE = 'MOLDAU_BOOTSTRAP'
const DEFAULT_PORT = 9092
const ADDRESS =
  /^(?:(?<scheme>[a-z][\w+.-]*):\/\/)?(?:\[(?<v6>[\da-f:.%\w]+)\]|(?<host>[^:\s/[\]]+))(?::(?<port>\d{1,5}))?\/?$/i

/** Parses a list of addresses. Throws ERR_USAGE for anything else. `origin` names the flag, variable or file from which
 *  the text comes. */
export function parseAddresses(text: string, origin: string): readonly Address[] {
  const addresses = text
    .split(',')
    .map(each => each.trim())
    .filter(each => each !== '')
    .map(each => parseAddress(each, origin))
  if (addresses.length === 0) throw new MoldauError('ERR_USAGE', `${origin} names no broker; write HOST:PORT`)
  return addresses
}

function parseAddress(text: string, origin: string): Address {
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_USAGE', `${origin}: '${text}' ${why}`)
  }
  const { scheme = 'PLAINTEXT', v6, host = v6, port = String(DEFAULT_PORT) } = ADDRESS.exec(text)?.groups ?? {}
  if (host === undefined) return refuse('is not an address; write HOST:PORT, for example localhost:9092')
  // A bare number is refused, because the system's resolver would treat it as an IPv4 address: 9092 is 0.0.35.132.
  if (/^\d+$/.test(host)) return refuse(`has no host; write localhost:${host}`)
  if (/^https?$/i.test(scheme)) return refuse('is a web address; write HOST:PORT of a Kafka listener')
  const number = Number(port)
  return number >= 1 && number <= 65_535 ? { host, port: number } : refuse('has an invalid port')
}

export { addressText } from '../../../broker/config/endpoints.ts'

// Packs a client's request into an envelope for the active controller: the unchanged bytes, the principal, and the
// address of the client (KIP-590; DefaultKafkaPrincipalBuilder.java, EnvelopeUtils.scala). The response to the envelope
// contains the response for the client.
import { decodePrincipal, encodePrincipal } from '../../protocol/cluster/principal.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { MoldauError } from '../../protocol/failure.ts'
import type { envelope } from '../../protocol/messages/envelope.ts'
import type { RequestDraft, RequestOf, ResponseOf } from '../../protocol/schema.ts'
import { type Caller, splitPrincipal } from './request-context.ts'

export function envelopeOf(
  frame: Buffer,
  { principal, clientHost, isDelegated = false }: Caller
): RequestDraft<typeof envelope> {
  const { principalType, principalName } = splitPrincipal(principal)
  const requestPrincipal = encodePrincipal({
    type: principalType,
    name: principalName,
    tokenAuthenticated: isDelegated
  })
  return { requestData: frame, requestPrincipal, clientHostAddress: addressBytes(clientHost) }
}

/** Returns the client's response as a frame, with its size. Throws if the controller could not handle the envelope. */
export function answerIn({ errorCode, responseData }: ResponseOf<typeof envelope>): readonly Buffer[] {
  if (errorCode === ErrorCode.UNSUPPORTED_VERSION) {
    // After UNSUPPORTED_VERSION, the client negotiates versions again with this broker (ForwardingManager.scala).
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', 'the active controller does not support this request version')
  }
  // Any other error is a problem between this broker and the controller, so its code is not passed to the client.
  if (errorCode !== ErrorCode.NONE) throw new Error(`the controller rejected an envelope: ${errorName(errorCode)}`)
  const size = Buffer.alloc(4)
  size.writeInt32BE(responseData?.length ?? 0)
  return responseData === null ? [size] : [size, responseData]
}

/** Returns the principal, for example `User:ANONYMOUS`, or null if its bytes are invalid. */
export function principalIn({ requestPrincipal }: RequestOf<typeof envelope>): Omit<Caller, 'clientHost'> | null {
  if (requestPrincipal === null) return null
  try {
    const { type, name, tokenAuthenticated } = decodePrincipal(requestPrincipal)
    return { principal: `${type}:${name}`, isDelegated: tokenAuthenticated }
  } catch {
    return null
  }
}

/** Returns the client's address as text, or null if its bytes are invalid. */
export function clientHostIn({ clientHostAddress }: RequestOf<typeof envelope>): string | null {
  if (clientHostAddress.length === 4) return [...clientHostAddress].join('.')
  if (clientHostAddress.length !== 16) return null
  return Array.from({ length: 8 }, (_, at) => clientHostAddress.readUInt16BE(at * 2).toString(16)).join(':')
}

/** Returns the four or sixteen bytes of an address in network order (InetAddress.getAddress). */
function addressBytes(host: string): Buffer {
  if (!host.includes(':')) {
    const parts = host.split('.').map(Number)
    return Buffer.from(parts.length === 4 ? parts : [0, 0, 0, 0])
  }
  const [plain = ''] = host.split('%')
  const [before = '', after] = plain.split('::')
  const groups = (text: string) => (text === '' ? [] : text.split(':').map(each => Number.parseInt(each, 16)))
  const head = groups(before)
  const tail = groups(after ?? '')
  const zeros = new Array<number>(Math.max(0, 8 - head.length - tail.length)).fill(0)
  const bytes = Buffer.alloc(16)
  for (const [at, group] of [...head, ...zeros, ...tail].slice(0, 8).entries())
    bytes.writeUInt16BE(group & 0xffff, at * 2)
  return bytes
}

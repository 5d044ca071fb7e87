// Reads the keys of a JSON Web Key Set. Providers write many forms that Kafka accepts and jose does not: fields that are
// null or empty, operations beside `verify`, padded Base64, private parts.
import { createPublicKey, type webcrypto } from 'node:crypto'
import type { JWK } from 'jose'

/** The names of RFC 7518 and its successors, for signatures and for encryption. Any other text limits no key. */
const ALGORITHM = /^([REP]S\d{3}K?|Ed(DSA|\d+)|ML-DSA-\d+|RSA(1_5|-OAEP.*)|ECDH-ES.*)$/

/** Leaves out what is no public key for signatures, so that one such entry does not disable the others (RFC 7517). */
export function signingKeysIn(entries: readonly unknown[]): JWK[] {
  return entries.flatMap(entry => {
    const { kid, alg, use, key_ops: operations, ...material } = { ...(entry as Record<string, unknown>) }
    const listed = [operations || []].flat()
    const isForSignatures = listed.length === 0 || listed.includes('verify') || listed.includes('sign')
    const key = (use || 'sig') === 'sig' && isForSignatures ? publicPart(material) : null
    if (key === null) return []
    return {
      ...key,
      ...((typeof kid === 'string' || typeof kid === 'number') && { kid: String(kid) }),
      ...(typeof alg === 'string' && ALGORITHM.test(alg) && { alg })
    }
  })
}

function publicPart(material: Record<string, unknown>): JWK | null {
  try {
    return createPublicKey({ key: material as webcrypto.JsonWebKey, format: 'jwk' }).export({ format: 'jwk' }) as JWK
  } catch {
    return null
  }
}

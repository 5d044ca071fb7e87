// The keys of SCRAM (RFC 5802, RFC 7677). As in Kafka, a password is used as UTF-8, without SASLprep.
import { createHash, createHmac, pbkdf2 } from 'node:crypto'
import { promisify } from 'node:util'

/** `id` identifies the mechanism in requests and metadata records (ScramMechanism.java). */
export const SCRAM = {
  'SCRAM-SHA-256': { id: 1, hash: 'sha256', keyBytes: 32 },
  'SCRAM-SHA-512': { id: 2, hash: 'sha512', keyBytes: 64 }
} as const

export type ScramMechanism = keyof typeof SCRAM

export const SCRAM_MECHANISMS = Object.keys(SCRAM) as readonly ScramMechanism[]
export const MIN_ITERATIONS = 4096
export const MAX_ITERATIONS = 16384

/** The credential that a broker stores for a user. It is enough to verify a login, but not to log in as that user. */
export interface ScramCredential {
  readonly salt: Buffer
  readonly iterations: number
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

export function isScram(mechanism: string): mechanism is ScramMechanism {
  return Object.hasOwn(SCRAM, mechanism)
}

export function scramMechanismOf(id: number): ScramMechanism | undefined {
  return SCRAM_MECHANISMS.find(each => SCRAM[each].id === id)
}

/** Derives the salted password with PBKDF2. Takes several milliseconds, and runs in Node's thread pool. */
export function saltPassword(
  mechanism: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations: number
): Promise<Buffer> {
  const { keyBytes, hash } = SCRAM[mechanism]
  return promisify(pbkdf2)(password, salt, iterations, keyBytes, hash)
}

export function scramHmac(mechanism: ScramMechanism, key: Buffer, text: string): Buffer {
  return createHmac(SCRAM[mechanism].hash, key).update(text).digest()
}

export function clientKeyOf(mechanism: ScramMechanism, saltedPassword: Buffer): Buffer {
  return scramHmac(mechanism, saltedPassword, 'Client Key')
}

export function storedKeyOf(mechanism: ScramMechanism, clientKey: Buffer): Buffer {
  return createHash(SCRAM[mechanism].hash).update(clientKey).digest()
}

export function credentialOf(
  mechanism: ScramMechanism,
  saltedPassword: Buffer,
  salt: Buffer,
  iterations: number
): ScramCredential {
  const storedKey = storedKeyOf(mechanism, clientKeyOf(mechanism, saltedPassword))
  return { salt, iterations, storedKey, serverKey: scramHmac(mechanism, saltedPassword, 'Server Key') }
}

export async function credentialOfPassword(
  mechanism: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations = MIN_ITERATIONS
): Promise<ScramCredential> {
  return credentialOf(mechanism, await saltPassword(mechanism, password, salt, iterations), salt, iterations)
}

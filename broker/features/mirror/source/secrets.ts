// The client settings of a source, as the metadata log stores them: encrypted with a key from moldau.mirror.secret.
// Without that setting, whoever can read the metadata log can derive the key.
import { createCipheriv, createDecipheriv, createHash, scryptSync } from 'node:crypto'
import type { SourceProperties } from '../../../../protocol/calls/mirror.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import type { Random } from '../../../runtime/clock.ts'

const CIPHER = 'aes-256-gcm'
const SALT_BYTES = 16
const TAG_BYTES = 16
/** Each text has a salt and so a key of its own. */
const NONCE = Buffer.alloc(12)

export function seal(properties: SourceProperties, secret: string, random: Random): string {
  const salt = Buffer.from(random.uuid(), 'base64url')
  const cipher = createCipheriv(CIPHER, keyOf(secret, salt), NONCE)
  const text = Buffer.concat([cipher.update(JSON.stringify(properties)), cipher.final()])
  return Buffer.concat([salt, cipher.getAuthTag(), text]).toString('base64')
}

/** Also opens what was sealed before the brokers had a secret. Throws ERR_CONFIG. */
export function unseal(sealed: string, secret: string): SourceProperties {
  const bytes = Buffer.from(sealed, 'base64')
  const properties = decrypt(bytes, '') ?? decrypt(bytes, secret)
  if (properties !== null) return properties
  const advice = "give all brokers the same value, or store the credentials again with 'moldau mirror update --config'"
  throw new MoldauError(
    'ERR_CONFIG',
    `the source's credentials were stored with another moldau.mirror.secret; ${advice}`
  )
}

function decrypt(bytes: Buffer, secret: string): SourceProperties | null {
  const decipher = createDecipheriv(CIPHER, keyOf(secret, bytes.subarray(0, SALT_BYTES)), NONCE)
  decipher.setAuthTag(bytes.subarray(SALT_BYTES, SALT_BYTES + TAG_BYTES))
  const text = decipher.update(bytes.subarray(SALT_BYTES + TAG_BYTES))
  try {
    return JSON.parse(Buffer.concat([text, decipher.final()]).toString())
  } catch {
    return null
  }
}

function keyOf(secret: string, salt: Buffer): Buffer {
  return secret === '' ? createHash('sha256').update(salt).digest() : scryptSync(secret, salt, 32)
}

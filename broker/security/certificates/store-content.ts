// What the readers of PEM, PKCS12 and JKS have in common: their result and their failures.
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { MoldauError } from '../../../protocol/failure.ts'

export interface StoreContent {
  /**
   * One decryption function for each key. Decryption is deferred, so that a store can be used as a trust store without
   * the passwords of its keys.
   */
  readonly keys: readonly ((password: string | null) => Promise<KeyObject>)[]
  readonly certificates: readonly X509Certificate[]
  /** The certificates that are trusted if the store is used as a trust store. */
  readonly trusted: readonly X509Certificate[]
}

/**
 * The error for an unusable store. The message will have `reason` after the store's name. `reason` must not quote the
 * store's content, which is secret.
 */
export function unusable(reason: string): MoldauError {
  return new MoldauError('ERR_CONFIG', reason)
}

export function damaged(): MoldauError {
  return unusable('it is corrupt or incomplete')
}

export function wrongStorePassword(password: string | null): MoldauError {
  if (password === null) return unusable('it is encrypted, and no password is set for it')
  return unusable('the password of the key or trust store is wrong, or the file is corrupt')
}

export function wrongKeyPassword(password: string | null): MoldauError {
  if (password === null) return unusable('the private key is encrypted; set ssl.key.password')
  return unusable('the password of the private key is wrong; check ssl.key.password')
}

export function certificateFrom(der: Buffer): X509Certificate {
  try {
    const certificate = new X509Certificate(der)
    // OpenSSL decodes the public key only when it is used.
    void certificate.publicKey
    return certificate
  } catch {
    throw unusable('a certificate in it is corrupt')
  }
}

export function keyFrom(der: Buffer, type: 'pkcs8' | 'pkcs1' | 'sec1' = 'pkcs8'): KeyObject {
  try {
    return createPrivateKey({ key: der, format: 'der', type })
  } catch {
    throw unusable('the private key in it is corrupt')
  }
}

// Finds the SCRAM credentials of users and delegation tokens in the metadata.
import { createHash, createHmac, randomBytes } from 'node:crypto'
import {
  credentialOfPassword,
  MIN_ITERATIONS,
  SCRAM,
  type ScramCredential,
  type ScramMechanism
} from '../../../protocol/scram.ts'
import { type DelegationToken, hmacOfToken } from '../../../replication/controller/security/delegation-tokens.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { type Identity, isSameSecret } from './mechanism.ts'
import type { ScramAccount } from './scram.ts'

export interface AccountSources {
  /** Null until the log directory is open. */
  readonly image: () => Pick<MetadataImage, 'scramCredentials' | 'delegationTokens' | 'brokers'> | null
  /** delegation.token.secret.key */
  readonly tokenSecret: string | null
  readonly nowMs: () => number
}

/** While the cluster has no user, the fake credentials of unknown users get this salt length and iteration count. */
const DEFAULT_MODEL = { salt: Buffer.alloc(32), iterations: MIN_ITERATIONS }

export class ScramAccounts {
  readonly #o: AccountSources
  readonly #ofTokens = new WeakMap<DelegationToken, Partial<Record<ScramMechanism, Promise<ScramCredential>>>>()
  readonly #keyBeforeMetadata = randomBytes(32)

  constructor(sources: AccountSources) {
    this.#o = sources
  }

  ofUser(mechanism: ScramMechanism, name: string): ScramAccount {
    // The fake account is computed for existing users too, so that the timing does not reveal whether a user exists.
    const invented = this.#invented(mechanism, name)
    const present = () => this.#o.image()?.scramCredentials.get(`${SCRAM[mechanism].id} ${name}`)
    const credential = present()
    if (credential === undefined) return invented
    const isRevoked = (): boolean => present()?.storedKey.equals(credential.storedKey) !== true
    return { credential, identity: { principal: `User:${name}`, isRevoked } }
  }

  /** The password of a token is its HMAC in base64. */
  async ofToken(mechanism: ScramMechanism, tokenId: string): Promise<ScramAccount> {
    const { image, tokenSecret, nowMs } = this.#o
    const token = image()?.delegationTokens.get(tokenId)
    if (!tokenSecret || token === undefined || token.expirationTimestamp <= nowMs()) {
      // The prefix keeps this fake salt different from the fake salt of an unknown user with the same name.
      return this.#invented(mechanism, `\0token ${tokenId}`)
    }
    const known = this.#ofTokens.get(token) ?? {}
    this.#ofTokens.set(token, known)
    const password = hmacOfToken(tokenSecret, tokenId).toString('base64')
    known[mechanism] ??= credentialOfPassword(mechanism, password, createHash('sha256').update(tokenId).digest())
    const expiresMs = token.expirationTimestamp
    const isRevoked = (): boolean => (image()?.delegationTokens.get(tokenId)?.expirationTimestamp ?? 0) < expiresMs
    const identity = { principal: token.owner, expiresMs, isDelegated: true, isRevoked }
    return { credential: await known[mechanism], identity }
  }

  /** Checks a password that was sent in the clear, and returns null if it is wrong. An unknown user takes as long. */
  async identityOf(mechanism: ScramMechanism, name: string, password: string): Promise<Identity | null> {
    const { credential, identity } = this.ofUser(mechanism, name)
    const given = await credentialOfPassword(mechanism, password, credential.salt, credential.iterations)
    return isSameSecret(given.storedKey, credential.storedKey) ? identity : null
  }

  /**
   * The secret key from which fake salts are derived: the random id of one broker's log directory. All brokers know
   * this id. A client can read the id only if the client may list all users anyway. A key derived from a password would
   * let any client test guesses of that password against a fake salt.
   */
  #inventionKey(): string | Buffer {
    const brokers = this.#o.image()?.brokers
    return brokers?.get(Math.min(...brokers.keys()))?.logDirs[0] ?? this.#keyBeforeMetadata
  }

  /**
   * A fake account for an unknown user. A client sees the salt and the iteration count before it has authenticated. So
   * the fake values look like those of the oldest user, and are the same on every broker and after a restart.
   */
  #invented(mechanism: ScramMechanism, name: string): ScramAccount {
    const [model = DEFAULT_MODEL] = this.#o.image()?.scramCredentials.values() ?? []
    const bytes = createHmac('sha512', this.#inventionKey()).update(`\0${mechanism} ${name}`).digest()
    // Imitate the form of the real salt: Kafka's tools make salts from digits and lower-case letters.
    const isText = /^[\da-z]+$/.test(model.salt.toString('latin1'))
    const pattern = isText ? [...bytes].map(byte => (byte % 36).toString(36)).join('') : bytes
    const salt = Buffer.alloc(model.salt.length, pattern)
    const key = randomBytes(SCRAM[mechanism].keyBytes)
    return { credential: { salt, iterations: model.iterations, storedKey: key, serverKey: key }, identity: null }
  }
}

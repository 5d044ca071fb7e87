// Reads the users with which a cluster begins: the arguments of `moldau format --add-scram`, and the setting
// moldau.first.users. The form is that of Kafka's storage tool: `SCRAM-SHA-512=[name=admin,password=secret]`. Errors
// never quote the text, because the text contains passwords.
import { randomBytes } from 'node:crypto'
import { credentialOf, isScram, MIN_ITERATIONS, SCRAM, SCRAM_MECHANISMS, saltPassword } from '../../protocol/scram.ts'
import { credentialRefusal } from '../../replication/controller/security/scram-users.ts'
import type { DraftOfType } from '../../replication/metadata/records.ts'
import { failSetting } from '../config/security-properties.ts'

export type FirstUser = DraftOfType<'UserScramCredentialRecord'>

const FORM = 'SCRAM-SHA-512=[name=NAME,password=PASSWORD]'
const FIELD = /\s*(name|password|salt|saltedpassword|iterations)=(?:"([^"]*)"|([^,]*))(?:,|$)/gy

/** Each text may contain several users, separated by semicolons. Throws ERR_CONFIG. */
export async function parseFirstUsers(texts: readonly string[], source: string): Promise<FirstUser[]> {
  const entries = texts.flatMap(text => text.trim().split(/(?<=\])\s*;\s*(?=SCRAM-|$)/)).filter(each => each !== '')
  return await Promise.all(entries.map((entry, index) => parseUser(entry, `${source}, user ${index + 1}`)))
}

async function parseUser(entry: string, source: string): Promise<FirstUser> {
  const [, mechanism = '', list = ''] = /^([\w-]+)=\[(.*)\]$/s.exec(entry) ?? []
  const matches = [...list.matchAll(FIELD)]
  const fields = new Map(matches.map(([, key, quoted, bare]) => [key, quoted ?? bare]))
  const name = fields.get('name')
  const password = fields.get('password')
  const salted = fields.get('saltedpassword')
  if (matches.map(([all]) => all).join('') !== list || !name || !password === !salted) {
    failSetting(`${source}: expected ${FORM}; put a password with a comma in double quotes`)
  }
  if (!isScram(mechanism)) failSetting(`${source}: the mechanism must be ${SCRAM_MECHANISMS.join(' or ')}`)
  if (salted && !fields.has('salt')) failSetting(`${source}: saltedpassword needs salt`)
  const salt = fields.has('salt') ? Buffer.from(fields.get('salt') as string, 'base64') : randomBytes(32)
  const iterations = Number(fields.get('iterations') ?? MIN_ITERATIONS)
  const given = salted ? Buffer.from(salted, 'base64') : null
  const refusal = credentialRefusal(mechanism, { salt, iterations, saltedPassword: given })
  if (refusal !== null) failSetting(`${source}: ${refusal}`)
  const saltedPassword = given ?? (await saltPassword(mechanism, password as string, salt, iterations))
  return { name, mechanism: SCRAM[mechanism].id, ...credentialOf(mechanism, saltedPassword, salt, iterations) }
}

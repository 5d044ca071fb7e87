// Valid topic names (clients/.../internals/Topic.java). A name is used for directories and metrics, so it is short and
// has no special characters. Two names must not differ only in '.' and '_', because metrics cannot distinguish these
// characters. The file systems of the brokers may forbid more.
import { METADATA_TOPIC } from './constants.ts'

const LONGEST_NAME = 249
const LEGAL = /^[a-zA-Z0-9._-]+$/

/** Null for a valid name, otherwise the error. */
export function topicNameRefusal(name: string): string | null {
  if (name === '') return 'the empty string is not a topic name'
  if (name === '.' || name === '..') return `Topic name is invalid: '${name}' means a directory`
  if (name.length > LONGEST_NAME)
    return `Topic name is invalid: ${name.length} characters, at most ${LONGEST_NAME} are allowed`
  if (!LEGAL.test(name))
    return `Topic name is invalid: '${name}' has characters other than a-z, A-Z, 0-9, '.', '_' and '-'`
  if (name === METADATA_TOPIC) return `Topic name is invalid: '${name}' belongs to the cluster's metadata`
  return null
}

/** Returns a key that is equal for two topic names exactly if they collide, that is, differ only in '.' and '_'. */
export function collisionKey(name: string): string {
  return name.replaceAll('.', '_')
}

export function mayCollide(name: string): boolean {
  return /[._]/.test(name)
}

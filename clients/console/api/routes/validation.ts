// Says in the words of the page's forms why a request does not follow its schema.
import type { FastifySchemaValidationError } from 'fastify'

/** The fields whose label is not their name. */
const LABELS: Readonly<Record<string, string>> = {
  principal: 'user',
  resourceName: 'name',
  host: 'address',
  into: 'target topic',
  as: 'name',
  partitions: 'number of partitions',
  replicas: 'number of replicas'
}
const TYPES: Readonly<Record<string, string>> = {
  integer: 'a whole number',
  number: 'a number',
  string: 'a text',
  boolean: 'true or false',
  array: 'a list',
  object: 'a JSON object'
}

export function validationText(errors: readonly FastifySchemaValidationError[]): string {
  const [first] = errors
  if (first === undefined) return 'the request is invalid'
  const { keyword, params, instancePath } = first
  // A field that is missing or unknown comes from a program, whose author needs its exact name.
  if (keyword === 'required') return `the field \`${params.missingProperty}\` is required`
  const name = instancePath.split('/').findLast(each => /\D/.test(each)) ?? 'request'
  const isOfList = /\/\d+$/.test(instancePath)
  const label = (!isOfList && LABELS[name]) || name.replace(/[A-Z]/g, letter => ` ${letter.toLowerCase()}`)
  return `${isOfList ? 'each of the' : 'the'} ${label} ${ruleOf(first, errors)}`
}

function ruleOf(
  { keyword, params, message }: FastifySchemaValidationError,
  all: readonly FastifySchemaValidationError[]
): string {
  const { limit } = params
  if (/^min(Length|Items|Properties)$/.test(keyword) && limit === 1) return 'must not be empty'
  if (keyword === 'maxLength') return `must have at most ${limit} characters`
  if (keyword === 'maxItems') return `must have at most ${limit} entries`
  if (keyword === 'minimum') return `must be at least ${limit}`
  if (keyword === 'maximum') return `must be at most ${limit}`
  if (keyword === 'type') return `must be ${TYPES[String(params.type).split(',')[0] ?? ''] ?? params.type}`
  const allowed = all.flatMap(each => each.params.allowedValues ?? each.params.allowedValue ?? [])
  return allowed.length > 0 ? `must be one of ${allowed.join(', ')}` : (message ?? 'is invalid')
}

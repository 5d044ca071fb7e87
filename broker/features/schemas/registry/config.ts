// The config and the mode of a scope.
import { COMPATIBILITY_LEVELS } from '../../../../protocol/constants.ts'
import { type Fields, type Metadata, metadataIn, type RuleSet, ruleSetIn } from './content.ts'
import { RegistryError } from './errors.ts'

export type Level = (typeof COMPATIBILITY_LEVELS)[number]

/** READONLY_OVERRIDE also holds for the scopes below, whatever their own mode is. */
export const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof MODES)[number]

export interface Config {
  readonly alias?: string
  readonly normalize?: boolean
  readonly validateNewSchemas?: boolean
  readonly compatibilityLevel?: Level
  readonly compatibilityPolicy?: 'STRICT' | 'LENIENT'
  /** The name of a metadata property. Only versions with the same value of it are compared. */
  readonly compatibilityGroup?: string
  readonly defaultMetadata?: Metadata
  readonly overrideMetadata?: Metadata
  readonly defaultRuleSet?: RuleSet
  readonly overrideRuleSet?: RuleSet
}

function oneOf<T extends string>(words: readonly T[], value: unknown, code: number, what: string): T {
  const word = words.find(each => typeof value === 'string' && each === value.toUpperCase())
  if (word !== undefined) return word
  const names = words.map(each => each.toLowerCase())
  throw new RegistryError(
    code,
    `Invalid ${what}. Valid values are ${names.slice(0, -1).join(', ')}, and ${names.at(-1)}`
  )
}

export const levelIn = (value: unknown): Level => oneOf(COMPATIBILITY_LEVELS, value, 42203, 'compatibility level')
export const modeIn = (value: unknown): Mode => oneOf(MODES, value, 42204, 'mode')

function text(value: unknown, key: string): string {
  if (typeof value !== 'string') throw new RegistryError(400, `${key} must be a string`)
  return value
}

function flag(value: unknown, key: string): boolean {
  if (typeof value === 'boolean') return value
  if (typeof value === 'string' && /^(true|false)$/i.test(value)) return value.toLowerCase() === 'true'
  throw new RegistryError(400, `${key} must be true or false`)
}

const READERS: Readonly<Record<string, (value: unknown, key: string) => unknown>> = {
  alias: text,
  aliasForDeks: text,
  normalize: flag,
  validateFields: flag,
  validateNewSchemas: flag,
  validateRules: flag,
  compatibilityLevel: levelIn,
  compatibilityPolicy: value => oneOf(['STRICT', 'LENIENT'], value, 42203, 'compatibility policy'),
  compatibilityGroup: text,
  defaultMetadata: metadataIn,
  overrideMetadata: metadataIn,
  defaultRuleSet: ruleSetIn,
  overrideRuleSet: ruleSetIn
}

/** Leaves out fields that are unknown or null. */
export function configIn(given: Fields): Config {
  const present = Object.entries(READERS).filter(([key]) => given[key] !== undefined && given[key] !== null)
  return Object.fromEntries(present.map(([key, read]) => [key, read(given[key], key)]))
}

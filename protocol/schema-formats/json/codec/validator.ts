// Checks values against a schema with ajv, within limits. The verdict of each piece (pieces.ts) on a part of the value
// is remembered, so that `$ref`s which branch and meet again do not take exponential time.
import { createContext, Script } from 'node:vm'
import type { CodeKeywordDefinition, ErrorObject, FuncKeywordDefinition, ValidateFunction } from 'ajv'
import { _, Ajv2020, Name } from 'ajv/dist/2020.js'
import { SchemaError } from '../../base/format.ts'
import type { Subschema } from '../model.ts'
import { keysOf, propertyStep } from '../paths.ts'
import { forgetPrograms } from '../patterns.ts'
import type { PlainValue } from '../values.ts'
import { OWN_KEYWORD, type Own, PIECE_KEYWORD, Piece } from './pieces.ts'
import { NeedsTimeLimit, Run } from './run.ts'

/** Only for patterns that RE2 cannot express, and for long patterns on long texts. */
const PATTERN_TIME_MAX_MS = 1000
/** Of pieces inside each other. */
const CHECK_DEPTH_MAX = 800
/** Taken for each subschema that a value reaches, even if it is compiled already, so that a verdict never changes. */
const STEPS_TO_COMPILE = 600
const STEPS_TO_SHARE = 100
const STEPS_PER_CALL = 12

interface Refusal {
  readonly path: string
  readonly problem: string
}

interface Compiled {
  readonly validate: ValidateFunction
  readonly size: number
  /** For a piece without subschemas, whose `validate` is shared with all that differ only in this keyword. */
  readonly own?: Own
}

export class Validator {
  readonly #root: Subschema
  readonly #compiled = new Map<Subschema, Compiled>()
  readonly #shared = new Map<string, ValidateFunction>()
  readonly #reached = new Set<ValidateFunction>()
  #ajv: Ajv2020 | undefined
  #run: Run | undefined
  readonly #verdicts = new Map<Subschema, Map<unknown, Refusal | null>>()
  #depth = 0
  #hasUnevaluated = false

  constructor(root: Subschema) {
    this.#root = root
  }

  /** Null if the value fits. Throws a SchemaError at a limit. */
  refusalOf(value: PlainValue): Refusal | null {
    try {
      return this.#whole(value, false)
    } catch (error) {
      if (!(error instanceof NeedsTimeLimit)) throw error
    }
    return withTimeLimit(
      () => this.#whole(value, true),
      () => {
        // The work was stopped at any point, so nothing that it has built can be trusted.
        this.#compiled.clear()
        this.#shared.clear()
        this.#verdicts.clear()
        this.#ajv = undefined
        forgetPrograms()
      }
    )
  }

  #whole(value: PlainValue, hasTimeLimit: boolean): Refusal | null {
    this.#run = new Run(value, hasTimeLimit)
    this.#depth = 0
    this.#reached.clear()
    try {
      return this.#check(this.#root, value.root)
    } catch (error) {
      // ajv's compiler and JavaScript's patterns recurse, and neither has a limit of its own.
      if (error instanceof RangeError || error instanceof SyntaxError)
        throw new SchemaError('the schema is too large or too deeply nested to check this value against it')
      // ajv's code for the evaluated properties fails with some combinations of branches and patternProperties.
      if (error instanceof TypeError && this.#hasUnevaluated)
        throw new SchemaError('values cannot be checked against this use of unevaluatedProperties')
      throw error
    } finally {
      this.#verdicts.clear()
      this.#run = undefined
    }
  }

  #check(schema: Subschema, data: unknown): Refusal | null {
    const { steps } = this.#run as Run
    steps.take(STEPS_PER_CALL)
    const { validate, size, own } = this.#compiled.get(schema) ?? this.#compile(schema)
    let verdicts = this.#verdicts.get(schema)
    if (verdicts === undefined) {
      steps.take(this.#reached.has(validate) ? STEPS_TO_SHARE : STEPS_TO_COMPILE * (size + 2))
      this.#reached.add(validate)
      verdicts = new Map()
      this.#verdicts.set(schema, verdicts)
    }
    const known = verdicts.get(data)
    if (known !== undefined) return known
    if (++this.#depth > CHECK_DEPTH_MAX)
      throw new SchemaError(`checking the value follows more than ${CHECK_DEPTH_MAX} $refs inside each other`)
    const errors = validate(data) ? null : (validate.errors as ErrorObject[])
    validate.errors = null
    steps.take(STEPS_PER_CALL * (errors?.length ?? 0))
    const verdict = errors ? refusalFrom(errors, data) : own ? this.#checkOwn(own, data) : null
    this.#depth--
    verdicts.set(data, verdict)
    return verdict
  }

  #checkOwn(own: Own, data: unknown): Refusal | null {
    const { schema, steps, stepsPerMember, checksProperties } = own()
    const run = this.#run as Run
    run.steps.take(stepsPerMember === 0 ? steps : steps + stepsPerMember * sizeOf(data))
    const problem = run.problemOf(schema, data)
    if (problem !== null) return { path: '', problem }
    if (!checksProperties || typeof data !== 'object' || data === null || Array.isArray(data)) return null
    for (const [name, member] of Object.entries(data)) {
      const declared = schema.properties?.get(name)
      const refusal = declared && this.#check(declared, member)
      if (refusal) return { path: propertyStep(name) + refusal.path, problem: refusal.problem }
    }
    return null
  }

  #compile(schema: Subschema): Compiled {
    const { forAjv, size, hasUnevaluated } = new Piece(schema)
    this.#ajv ??= this.#makeAjv()
    this.#ajv.opts.unevaluated = hasUnevaluated
    this.#hasUnevaluated ||= hasUnevaluated
    let compiled: Compiled
    if (size > 0 || typeof forAjv === 'boolean') compiled = { validate: this.#ajv.compile(forAjv), size }
    else {
      const { [OWN_KEYWORD]: own, ...rest } = forAjv
      const key = JSON.stringify(rest)
      compiled = { validate: this.#shared.get(key) ?? this.#ajv.compile(rest), size, own }
      this.#shared.set(key, compiled.validate)
    }
    this.#compiled.set(schema, compiled)
    return compiled
  }

  #makeAjv(): Ajv2020 {
    const regExp = (pattern: string) => ({
      test: (text: string) => (this.#run as Run).matches(pattern, text),
      toString: () => pattern
    })
    const ajv = new Ajv2020({
      strict: false,
      meta: false,
      validateSchema: false,
      addUsedSchema: false,
      ownProperties: true,
      logger: false,
      loopRequired: 20,
      code: { optimize: false, regExp: Object.assign(regExp, { code: 'regExp' }) }
    })
    ajv.addKeyword(keyword(OWN_KEYWORD, (own: Own, data) => this.#checkOwn(own, data)))
    ajv.addKeyword(keyword(PIECE_KEYWORD, (piece: () => Subschema, data) => this.#check(piece(), data)))
    countEvaluatedItems(ajv)
    return ajv
  }
}

/** After branches, ajv holds the evaluated items in a variable: a count, `true` for all, or undefined for none. Its
 *  `unevaluatedItems` takes all three for a count, so it gets one. The definition belongs to this instance alone. */
function countEvaluatedItems(ajv: Ajv2020): void {
  const definition = ajv.getKeyword('unevaluatedItems') as CodeKeywordDefinition
  const { code } = definition
  definition.code = context => {
    const { it, gen } = context
    if (it.items instanceof Name) it.items = gen.const('count', _`${it.items} === true ? Infinity : ${it.items} || 0`)
    code(context)
  }
}

/** A keyword that ajv tries before all others, and whose error carries a refusal. */
function keyword<T>(name: string, refusalOf: (value: T, data: unknown) => Refusal | null): FuncKeywordDefinition {
  const validate: { (value: T, data: unknown): boolean; errors?: Partial<ErrorObject>[] } = (value, data) => {
    const refusal = refusalOf(value, data)
    if (refusal !== null) validate.errors = [{ keyword: name, params: { refusal } }]
    return refusal === null
  }
  return { keyword: name, before: '$comment', errors: true, validate }
}

/** Listing the keys of a large object takes several times as long as walking an array. */
function sizeOf(data: unknown): number {
  if (typeof data === 'string') return data.length / 20
  if (Array.isArray(data)) return data.length
  return typeof data === 'object' && data !== null ? 8 * Object.keys(data).length : 0
}

/** The last error decided. If it sums up the branches of a union, the branch that got furthest says more. */
function refusalFrom(errors: readonly ErrorObject[], data: unknown): Refusal {
  const last = errors.at(-1) as ErrorObject
  const whole = described(last, data)
  if (last.params.passingSchemas) return { ...whole, problem: 'fits more than one branch of oneOf' }
  if (!['anyOf', 'oneOf', 'if'].includes(last.keyword)) return whole
  const branches = errors
    .slice(0, -1)
    .slice(0, 50)
    .map(each => described(each, data))
  const furthest = branches.reduce((a, b) => (b.path.length > a.path.length ? b : a), branches[0] ?? whole)
  if (furthest.path.length > whole.path.length || last.keyword === 'if') return furthest
  const problems = [...new Set(branches.map(each => each.problem))]
  return problems.join().length > 300 ? whole : { ...whole, problem: problems.join(', or ') || whole.problem }
}

function described({ instancePath, keyword, params, message = '' }: ErrorObject, data: unknown): Refusal {
  let path = ''
  let at = data
  for (const key of keysOf(instancePath)) {
    path += Array.isArray(at) ? `[${key}]` : propertyStep(key)
    at = (at as Record<string, unknown> | undefined)?.[key]
  }
  const inner: Refusal | undefined = params.refusal
  if (inner) return { path: path + inner.path, problem: inner.problem }
  if (params.missingProperty !== undefined)
    return { path: path + propertyStep(params.missingProperty), problem: 'is required, but missing' }
  const surplus: string | undefined = params.additionalProperty ?? params.unevaluatedProperty ?? params.propertyName
  if (surplus !== undefined) return { path: path + propertyStep(surplus), problem: 'is not a property of the schema' }
  if (keyword === 'type') return { path, problem: `must be ${[params.type].flat().join(' or ')}` }
  return { path, problem: keyword === 'false schema' ? 'is not allowed' : message.replace('NOT', 'not') }
}

let limited: { script: Script; context: { work?: (() => unknown) | undefined } } | undefined

/** Only a script's timeout can stop a pattern that backtracks. */
function withTimeLimit<T>(work: () => T, onStop: () => void): T {
  limited ??= { script: new Script('work()'), context: createContext({}) }
  limited.context.work = work
  try {
    return limited.script.runInContext(limited.context, { timeout: PATTERN_TIME_MAX_MS })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    onStop()
    throw new SchemaError(`matching the value with the schema's patterns takes more than ${PATTERN_TIME_MAX_MS} ms`)
  } finally {
    limited.context.work = undefined
  }
}

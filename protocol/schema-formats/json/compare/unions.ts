// Compares `anyOf` and `oneOf`.
import { SchemaError } from '../../base/format.ts'
import { type Comparer, changed, type Differences, NONE, summed } from './difference.ts'
import { overlap } from './overlap.ts'
import { typeText } from './plain.ts'
import type { Combined, Term } from './terms.ts'

/** Of branches that give up their partner for each other. */
const EXCHANGES_MAX = 200

/** The writer is taken as a whole. */
export function compareWithUnion(writer: Term, reader: Combined, comparer: Comparer): Differences {
  const branches = branchesOf(reader, comparer)
  const partner = branches.findIndex(branch => comparer.compareTerms(writer, branch).length === 0)
  if (partner >= 0) return overlap({ branches: [writer], partners: [partner], beside: [] }, reader, comparer)
  const inner = closest(writer, branches, comparer)
  if (inner.length > 0) return summed('COMBINED_TYPE_SUBSCHEMAS_CHANGED', reader.kind, inner)
  return [changed('TYPE_CHANGED', 'type', typeText(writer, comparer), typeText(reader, comparer))]
}

/** Each branch of the writer needs a branch of the reader for itself. The writer's values also fit `beside`. */
export function compareUnions(
  writer: Combined,
  reader: Combined,
  comparer: Comparer,
  beside: readonly Term[] = []
): Differences {
  const found = compareBranches(writer, reader, comparer, beside)
  return found.length === 0 || compareWithUnion(writer, reader, comparer).length === 0 ? NONE : found
}

function compareBranches(writer: Combined, reader: Combined, comparer: Comparer, beside: readonly Term[]): Differences {
  if (writer.kind === 'anyOf' && reader.kind === 'oneOf') return [{ kind: 'COMBINED_TYPE_CHANGED', path: '' }]
  const written = branchesOf(writer, comparer)
  const read = branchesOf(reader, comparer)
  if (written.length > read.length)
    return [changed('SUM_TYPE_NARROWED', 'the choices', typeText(writer, comparer), typeText(reader, comparer))]
  const partners = matching(written, read, comparer)
  const single = written[partners.indexOf(-1)]
  if (single === undefined) return overlap({ branches: written, partners, beside }, reader, comparer)
  const taken = new Set(partners)
  const free = read.filter((_, index) => !taken.has(index))
  const inner = closest(single, free, comparer)
  if (inner.length > 0) return summed('COMBINED_TYPE_SUBSCHEMAS_CHANGED', reader.kind, inner)
  const inWriter = typeText(writer, comparer)
  const inReader = typeText(reader, comparer)
  return [changed('COMBINED_TYPE_SUBSCHEMAS_CHANGED', 'the choices', inWriter, inReader)]
}

function branchesOf({ parts }: Combined, comparer: Comparer): Term[] {
  comparer.steps.take(parts.length)
  return parts.map(part => comparer.terms.of(part))
}

/** A maximum matching: for each written branch the index of its partner, or -1. */
function matching(written: readonly Term[], read: readonly Term[], comparer: Comparer): number[] {
  const partners = written.map(() => -1)
  const owners = read.map(() => -1)
  // The search begins after the last partner, because branches mostly keep their order.
  let start = 0
  function place(branch: number, tried: Set<number>, depth: number): boolean {
    if (depth > EXCHANGES_MAX) throw new SchemaError(`more than ${EXCHANGES_MAX} branches of a union overlap`)
    for (const wantsFree of [true, false]) {
      for (let count = 0; count < read.length; count++) {
        const index = (start + count) % read.length
        const owner = owners[index] as number
        comparer.steps.take(0.1)
        if (owner < 0 !== wantsFree || tried.has(index)) continue
        if (comparer.compareTerms(written[branch] as Term, read[index] as Term).length > 0) continue
        if (owner >= 0 && !place(owner, tried.add(index), depth + 1)) continue
        owners[index] = branch
        partners[branch] = index
        return true
      }
    }
    return false
  }
  for (const branch of written.keys()) if (place(branch, new Set(), 0)) start = (partners[branch] as number) + 1
  return partners
}

/** The differences from the branch that is most like `writer`. Empty if all have another type. */
function closest(writer: Term, branches: readonly Term[], comparer: Comparer): Differences {
  let fewest = NONE
  for (const branch of branches) {
    const found = comparer.compareTerms(writer, branch)
    if (found.some(each => each.kind === 'TYPE_CHANGED' && each.path === '')) continue
    if (fewest.length === 0 || found.length < fewest.length) fewest = found
  }
  return fewest
}

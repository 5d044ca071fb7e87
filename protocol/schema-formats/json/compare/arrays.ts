// Compares the keywords for arrays.
import { compareDecimals, decimalOf } from '../decimal.ts'
import type { Subschema } from '../model.ts'
import { below, type Comparer, changed, type Difference, type Differences, NONE, summed } from './difference.ts'
import { ANY, isImpossible } from './terms.ts'

const ONE = decimalOf('1')

export function compareArrays(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  const found: Difference[] = []
  if (reader.uniqueItems && !writer.uniqueItems)
    found.push(changed('UNIQUE_ITEMS_ADDED', 'uniqueItems', undefined, 'true'))
  const length = Math.max(writer.prefixItems?.length ?? 0, reader.prefixItems?.length ?? 0)
  for (let index = 0; index < length; index++)
    found.push(...below(`[${index}]`, compareItem(writer, reader, index, comparer)))
  return found.concat(
    compareRest(writer.items, reader.items, length > 0, comparer),
    compareRest(writer.unusedAdditionalItems, reader.unusedAdditionalItems, true, comparer),
    compareContains(writer, reader, comparer)
  )
}

function compareItem(writer: Subschema, reader: Subschema, index: number, comparer: Comparer): Differences {
  const written = writer.prefixItems?.[index]
  const read = reader.prefixItems?.[index]
  const found = comparer.compare(written ?? writer.items, read ?? reader.items)
  if (found.length === 0 || (written && read)) return found
  if (read) {
    if (comparer.terms.of(writer.items) === ANY) return [{ kind: 'ITEM_ADDED_TO_OPEN_CONTENT_MODEL', path: '' }]
    return summed('ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL', 'further items', found)
  }
  if (isImpossible(comparer.terms.of(reader.items)))
    return [{ kind: 'ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL', path: '' }]
  return summed('ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL', 'further items', found)
}

function compareRest(
  written: Subschema | undefined,
  read: Subschema | undefined,
  isAfterTuple: boolean,
  comparer: Comparer
): Differences {
  const found = comparer.compare(written, read)
  if (found.length === 0) return NONE
  if (isImpossible(comparer.terms.of(read))) return [{ kind: 'ADDITIONAL_ITEMS_REMOVED', path: '', subject: 'items' }]
  if (comparer.terms.of(written) !== ANY) return below('[]', found)
  return [{ kind: isAfterTuple ? 'ADDITIONAL_ITEMS_NARROWED' : 'SCHEMA_ADDED', path: '', subject: 'items' }]
}

function compareContains(writer: Subschema, reader: Subschema, comparer: Comparer): Differences {
  if (reader.contains === undefined) return NONE
  if (writer.contains === undefined) return [{ kind: 'PRODUCT_TYPE_EXTENDED', path: '', subject: 'contains' }]
  const found = [...below('[]', comparer.compare(writer.contains, reader.contains))]
  const leastWritten = writer.bounds?.get('minContains')
  const leastRead = reader.bounds?.get('minContains')
  if (compareDecimals(leastRead ?? ONE, leastWritten ?? ONE) > 0) {
    const kind = leastWritten ? 'MIN_CONTAINS_INCREASED' : 'MIN_CONTAINS_ADDED'
    found.push(changed(kind, 'minContains', leastWritten?.text, (leastRead ?? ONE).text))
  }
  const mostWritten = writer.bounds?.get('maxContains')
  const mostRead = reader.bounds?.get('maxContains')
  if (mostRead === undefined) return found
  if (mostWritten === undefined || compareDecimals(mostRead, mostWritten) < 0) {
    const kind = mostWritten ? 'MAX_CONTAINS_DECREASED' : 'MAX_CONTAINS_ADDED'
    found.push(changed(kind, 'maxContains', mostWritten?.text, mostRead.text))
  } else if (comparer.compare(reader.contains, writer.contains).length > 0) {
    // More items count towards the maximum.
    found.push({ kind: 'CONDITION_CHANGED', path: '', subject: 'contains' })
  }
  return found
}

// Finds records step by step: each request searches briefly and returns where to continue. So the page can show the
// progress of a long search, and can stop the search.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { FilterMistake, RecordPage, RecordView } from '../../contract/contract.ts'
import { get, messageOf, mistakeOf, queryText } from '../state/api.ts'
import { notesAfter } from './filter-notices.tsx'
import { apiQuery, olderQuery, type RecordsProps } from './question.ts'

/** `onward` follows the order of the view, and `older` leads back from the place at which the view begins. */
type Direction = 'onward' | 'older'

/** A direction is missing until its first response. */
export interface Found extends Partial<Record<Direction, Pick<RecordPage, 'cursor' | 'left'>>> {
  readonly records: readonly RecordView[]
  readonly searched: number
  readonly notes?: RecordPage['notes']
  readonly warnings: readonly string[]
}

interface Failure {
  readonly text: string
  readonly mistake: FilterMistake | null
  readonly direction: Direction
}

/** The searches that the user has left, for the browser's Back and Forward. */
export type KeptSearches = Map<string, { readonly found: Found; readonly scrollY: number }>

export interface Keeping {
  readonly kept: KeptSearches
  readonly name: string
}

const PAGE = 50
const KEPT_MAX = 10
const NOTHING: Found = { records: [], searched: 0, warnings: [] }

function after(before: Found, page: RecordPage, direction: Direction): Found {
  const { records, cursor, left, searched, warnings = [] } = page
  return {
    ...before,
    [direction]: { cursor, left },
    records: direction === 'older' ? [...records.toReversed(), ...before.records] : [...before.records, ...records],
    searched: before.searched + searched,
    notes: notesAfter(before.notes, page.notes),
    warnings: [...new Set([...before.warnings, ...warnings])]
  }
}

/** A link or a form leads to a new entry of the browser's history, which has no mark yet, so it always searches. */
function restored({ kept, name }: Keeping): Found {
  if (history.state?.isSearched !== true) kept.delete(name)
  history.replaceState({ ...history.state, isSearched: true }, '')
  return kept.get(name)?.found ?? NOTHING
}

function keep({ kept, name }: Keeping, found: Found): void {
  kept.delete(name)
  kept.set(name, { found, scrollY })
  const [oldest] = kept.keys()
  if (kept.size > KEPT_MAX) kept.delete(oldest!)
}

export function useSearch({ topic, question }: RecordsProps, keeping: Keeping) {
  const [found, setFound] = useState(() => restored(keeping))
  const latest = useRef(found)
  const [running, setRunning] = useState<Direction | null>(found === NOTHING ? 'onward' : null)
  const [error, setError] = useState<Failure | null>(null)
  const aborter = useRef(new AbortController())
  const stop = (): void => {
    aborter.current.abort()
    setRunning(null)
  }
  const run = async (direction: Direction): Promise<void> => {
    aborter.current.abort()
    aborter.current = new AbortController()
    const { signal } = aborter.current
    setRunning(direction)
    setError(null)
    const asked = direction === 'older' ? olderQuery(question) : apiQuery(question)
    try {
      for (let limit = PAGE; limit > 0 && latest.current[direction]?.cursor !== null;) {
        const query = queryText({ ...asked, limit, cursor: latest.current[direction]?.cursor ?? undefined })
        const page = await get<RecordPage>(`topics/${encodeURIComponent(topic)}/records${query}`, signal)
        signal.throwIfAborted()
        limit -= page.records.length
        latest.current = after(latest.current, page, direction)
        setFound(latest.current)
      }
    } catch (failure) {
      if (signal.aborted) return
      setError({ text: messageOf(failure), mistake: mistakeOf(failure), direction })
    }
    setRunning(null)
  }
  // The clean-up of a layout effect runs while the list is still in the document, and the window is still scrolled.
  useLayoutEffect(() => {
    if (found === NOTHING) void run('onward')
    else scrollTo(0, keeping.kept.get(keeping.name)!.scrollY)
    return () => {
      aborter.current.abort()
      keep(keeping, latest.current)
    }
  }, [])
  return { found, running, error, run, stop }
}

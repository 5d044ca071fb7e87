// Routing by URL fragment, such as `#/topics/orders?from=2h`, so that a link opens the same view again.
import { useEffect, useState } from 'preact/hooks'

export interface Place {
  readonly path: readonly string[]
  readonly query: URLSearchParams
}

export function parseHash(hash: string): Place {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?', 2)
  const names = path.split('/').filter(each => each !== '')
  return { path: names.map(decoded), query: new URLSearchParams(query) }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

export function linkTo(path: readonly (string | number)[], query: Readonly<Record<string, string>> = {}): string {
  const search = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString()
  return `#/${path.map(each => encodeURIComponent(each)).join('/')}${search === '' ? '' : `?${search}`}`
}

export function usePlace(): Place {
  const [hash, setHash] = useState(location.hash)
  useEffect(() => {
    const onChange = (): void => setHash(location.hash)
    addEventListener('hashchange', onChange)
    return () => removeEventListener('hashchange', onChange)
  }, [])
  return parseHash(hash)
}

export function goTo(link: string): void {
  location.hash = link
}

/** For a search field or a sort order: adds no history entry. The view gets the new place before the next key, because a
 *  field that is rendered with an older text loses its caret. */
export function showInstead(link: string): void {
  history.replaceState(history.state, '', link)
  dispatchEvent(new Event('hashchange'))
}

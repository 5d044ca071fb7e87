// For requests to one broker whose figures a page can do without.

export const OF_ONE_BROKER = { timeoutMs: 5000 }

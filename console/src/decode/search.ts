// Finds text, ignoring case. In JSON it also ignores escapes, and spaces around punctuation.

const normalize = (json: string) =>
  json
    .replace(/\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g, (sequence) => JSON.parse(`"${sequence}"`))
    .replace(/\s+/g, " ")
    .replace(/ ?([{}[\],:]) ?/g, "$1");

function locate(text: string, wanted: string) {
  const at = wanted ? text.toLowerCase().indexOf(wanted.toLowerCase()) : -1;
  return at < 0 ? undefined : { text, at, end: at + wanted.length };
}

/** The match, with the form of the content in which it was found. */
export function find(content: string, wanted: string) {
  const found = locate(content, wanted);
  if (found || !wanted || !/^\s*[{["]/.test(content)) return found;
  return locate(normalize(content), normalize(wanted));
}

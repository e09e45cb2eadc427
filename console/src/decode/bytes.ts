// Conversions between bytes and text. None of them loses or replaces a byte.

export type Bytes = Uint8Array<ArrayBuffer>;

const strictDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function fromBase64(text: string): Bytes {
  const binary = atob(text);
  const data = new Uint8Array(binary.length);
  for (let i = 0; i < data.length; i++) data[i] = binary.charCodeAt(i);
  return data;
}

export function toBase64(data: Bytes): string {
  const step = 0x2000;
  let binary = "";
  for (let i = 0; i < data.length; i += step)
    binary += String.fromCharCode(...data.subarray(i, i + step));
  return btoa(binary);
}

export function fromText(text: string): Bytes {
  return new TextEncoder().encode(text);
}

/** Undefined if the bytes are not valid UTF-8. */
export function toText(data: Bytes): string | undefined {
  try {
    return strictDecoder.decode(data);
  } catch {
    return undefined;
  }
}

/** Like `toText`, but also undefined if there are control characters other than white space. */
export function toPrintable(data: Bytes): string | undefined {
  const text = toText(data);
  return text === undefined || /[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
}

const hexByte = (byte: number) => byte.toString(16).padStart(2, "0");

/** Text in which control characters and invalid UTF-8 appear as `\xff`. */
export function toEscaped(data: Bytes): string {
  const whole = toPrintable(data);
  if (whole !== undefined) return whole;
  let text = "";
  for (let i = 0; i < data.length; ) {
    const lead = data[i] ?? 0;
    const size = lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : lead >= 0xc2 ? 2 : 1;
    const part = data.subarray(i, i + size);
    const plausible = size === 1 ? lead < 0x80 : part.every((b, k) => k === 0 || b >> 6 === 2);
    const character = plausible ? toPrintable(part) : undefined;
    text += character ?? `\\x${hexByte(lead)}`;
    i += character === undefined ? 1 : size;
  }
  return text;
}

export function toHex(data: Bytes): string {
  return Array.from(data, hexByte).join(" ");
}

export function fromHex(text: string): Bytes {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) {
    throw new Error("Hex input must be pairs of the digits 0-9 and a-f, such as 00 ff 1a.");
  }
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

export function hexDump(data: Bytes): string {
  const lines = [];
  for (let i = 0; i < data.length; i += 16) {
    const row = data.subarray(i, i + 16);
    const ascii = Array.from(row, (b) => (b >= 0x20 && b < 0x7f ? String.fromCharCode(b) : "."));
    lines.push(`${i.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(47)}  ${ascii.join("")}`);
  }
  return lines.join("\n");
}

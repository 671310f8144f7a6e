/**
 * The Lua script with which HAProxy asks whether a request may pass. Its text is the same for all routes. This module is pure.
 *
 * After an error in Lua, HAProxy goes on with the next rule. So an action only ever sets a variable, as its last step, and the rules refuse a
 * request without it.
 */

/** Names the backend of the login service, to the frontend that passes the question on. */
export const BACKEND_HEADER = "x-tswarm-backend";
/** How many cookies of a login service's consent reach the client. */
export const MAX_COOKIES = 8;

export const ACCESS_SCRIPT = String.raw`-- Written by tswarmd, which overwrites any change.
local TIMEOUT_SECONDS = 30
-- An answer that a script makes has to fit one of HAProxy's buffers.
local MAX_ANSWER_BYTES = 65536

local function set_of(words)
  local set = {}
  for word in words:gmatch("[^ ,]+") do set[word] = true end
  return set
end

local OF_ONE_HOP = set_of("connection content-length keep-alive proxy-connection te trailer transfer-encoding upgrade")
local NOT_ASKED = set_of("expect forwarded host x-real-ip ${BACKEND_HEADER}")
local UNAVAILABLE = { [502] = true, [503] = true, [504] = true }

-- CGI and its heirs read "_" and "." in a header's name as "-".
local function plain(name)
  return (name:gsub("[^a-z0-9*]", "-"))
end

-- Sends a question to a Unix socket, and returns what "read" makes of the answer.
local function ask(path, question, read)
  local socket = core.tcp()
  socket:settimeout(TIMEOUT_SECONDS)
  local answer = socket:connect("unix@" .. path) and socket:send(question) and read(socket)
  socket:close()
  return answer
end

local function line_of(socket)
  return socket:receive("*l")
end

core.register_action("check-password", { "http-req" }, function(txn, path, file)
  local question = file .. " " .. txn.sf:var("txn.network") .. " " .. txn:get_var("txn.credentials") .. "\n"
  txn:set_var("txn.password", ask(path, question, line_of) or "503")
end, 2)

local function question_of(txn, backend, host, target)
  local client, scheme = txn.sf:var("txn.address"), txn:get_var("txn.scheme")
  local name, port = txn.sf:req_fhdr("host"):lower():match("^(.-)%.*%f[:\0](.*)$")
  local lines = {
    "GET " .. target .. " HTTP/1.1",
    "host: " .. host,
    "${BACKEND_HEADER}: " .. backend,
    "x-forwarded-method: " .. txn.sf:method(),
    "x-forwarded-proto: " .. scheme,
    "x-forwarded-host: " .. name .. port,
    "x-forwarded-uri: " .. txn.sf:pathq(),
    -- Login services believe the first address of a list, which the client may have written.
    "x-forwarded-for: " .. client,
    "x-real-ip: " .. client,
  }
  for header, values in pairs(txn.http:req_get_headers()) do
    local read = plain(header):gsub("%*", "-")
    if not (OF_ONE_HOP[read] or NOT_ASKED[read] or read:find("^x%-forwarded%-") or read:find("^x%-original%-")) then
      for index = 0, #values do lines[#lines + 1] = header .. ": " .. values[index] end
    end
  end
  return table.concat(lines, "\r\n") .. "\r\nconnection: close\r\n\r\n"
end

-- Returns nothing for a body that is cut off or has more bytes than there is room for.
local function body_of(socket, framing, room)
  if not framing["transfer-encoding"] then
    local length = tonumber(framing["content-length"])
    local body = length ~= 0 and socket:receive(math.min(length or room + 1, room + 1))
    return body and #body == (length or #body) and #body <= room and body
  end
  local chunks = {}
  while true do
    local size = tonumber((line_of(socket) or ""):match("^%x*"), 16)
    if size == 0 then return table.concat(chunks) end
    local chunk = size and size <= room and socket:receive(size)
    if not (chunk and line_of(socket)) then return nil end
    chunks[#chunks + 1], room = chunk, room - size
  end
end

-- HAProxy has parsed the answer before, so it is well formed and its header is limited.
local function answer_of(socket)
  local status = tonumber((line_of(socket) or ""):match("^HTTP/1%.%d (%d%d%d)"))
  if not status then return nil end
  local headers, framing, room = {}, {}, MAX_ANSWER_BYTES
  while true do
    local line = line_of(socket)
    if not line then return nil end
    if line == "" then break end
    local name, value = line:match("^([^:]+): ?(.*)$")
    name, room = name:lower(), room - #line
    if OF_ONE_HOP[name] then framing[name] = value else headers[#headers + 1] = { name, value } end
  end
  if status < 200 then return answer_of(socket) end
  -- Reading the body of a consent too keeps the connection to the login service open.
  local body = status ~= 204 and status ~= 304 and room > 0 and body_of(socket, framing, room)
  return { status = status, headers = headers, body = body }
end

local function refuse(txn, answer)
  local reply = txn:reply()
  reply:set_status(answer.status)
  for _, header in ipairs(answer.headers) do
    if answer.body or header[1] ~= "content-encoding" then reply:add_header(header[1], header[2]) end
  end
  reply:set_body(answer.body or "")
  txn:set_var("txn.refusal", "login-required")
  txn:done(reply)
end

local function is_listed(name, listed)
  name = plain(name)
  for pattern in pairs(listed) do
    if name == pattern or (pattern:sub(-1) == "*" and name:sub(1, #pattern - 1) == pattern:sub(1, -2)) then return true end
  end
  return false
end

local function admit(txn, answer, listed)
  for name in pairs(txn.http:req_get_headers()) do
    if is_listed(name, listed) then txn.http:req_del_header(name) end
  end
  local cookies = 0
  for _, header in ipairs(answer.headers) do
    local name, value = header[1], header[2]
    if name == "set-cookie" then
      cookies = cookies + 1
      if cookies <= ${MAX_COOKIES} then txn:set_var("txn.cookie" .. cookies, value) end
    elseif is_listed(name, listed) then
      local before = txn.f:req_fhdr_cnt()
      txn.http:req_add_header(name, value)
      -- Without room, HAProxy leaves a header out and says nothing.
      if txn.f:req_fhdr_cnt() == before then return end
    end
  end
  txn:set_var("txn.admitted", "yes")
end

core.register_action("ask-login", { "http-req" }, function(txn, path, backend, host, target, identity)
  local answer = ask(path, question_of(txn, backend, host, target), answer_of)
  if not answer or UNAVAILABLE[answer.status] then return end
  if answer.status < 300 then admit(txn, answer, set_of(identity)) else refuse(txn, answer) end
end, 5)
`;

// Include tools/client/members.h instead.
#pragma once

#include "tools/client/members.h"

import{a}from"./chunk-NHXQGS3V.js";import"./chunk-UVYZHRAU.js";import"./chunk-RGNKXUPX.js";import"./chunk-OAHLYXBT.js";import"./chunk-CB2S2CZF.js";export{a as completeProtection};

import{a}from"./chunk-STQBPBKC.js";import"./chunk-UVYZHRAU.js";import"./chunk-KY5AE3SU.js";import"./chunk-AFEYQDYV.js";import"./chunk-47TBAIGC.js";export{a as completeProtection};

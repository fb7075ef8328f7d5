import{a}from"./chunk-VJJ7VGWA.js";import"./chunk-UVYZHRAU.js";import"./chunk-6VOK6ISL.js";import"./chunk-FCCJXVJV.js";import"./chunk-YWAQCULK.js";export{a as completeProtection};

import{a as o,b as r,c as m}from"./chunk-K4UKQBR2.js";import"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};

import{a as o,b as r,c as m}from"./chunk-G6V2P35E.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};

import{a as o,b as r,c as m}from"./chunk-TLYNTQKI.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};

import{a as o,b as r,c as m}from"./chunk-MW3WEYPT.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};

import{a as o,b as r,c as m}from"./chunk-B32WVSWS.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};

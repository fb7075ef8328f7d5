import{a as o}from"./chunk-M3NLFYPV.js";import"./chunk-5WTF6KWS.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{o as completeProtection};

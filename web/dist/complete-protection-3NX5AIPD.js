import{a as o}from"./chunk-Q3CEOK65.js";import"./chunk-5WTF6KWS.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{o as completeProtection};
